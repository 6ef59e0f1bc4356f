package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// accountNames returns n names of 12 characters.
func accountNames(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("fleet-%06d", i)
	}
	return names
}

func TestHeaderSize_ComparesAccountsWithLimit(t *testing.T) {
	const both = "server: {max-http-request-header-size: 256KB, maxHttpHeaderSize: 256KB}"
	for name, c := range map[string]struct {
		accounts, reportedLimit int
		profile                 string
		level                   Level
		text                    string
	}{
		"few accounts":       {350, 8192, "", OK, "350 accounts, request headers take about 5573 bytes"},
		"near the limit":     {450, 8192, "", Warning, "8192 bytes (reported by the plugin)"},
		"with other headers": {585, 8192, "", Fault, "fail with HTTP 400"},
		"above the limit":    {700, 8192, "", Fault, "to 256KB for all Spinnaker services"},
		"raised limit":       {5000, 262144, "", OK, "262144 bytes"},
		"above raised limit": {25000, 262144, "", Fault, "to 512KB for all Spinnaker services"},
		"plugin wins":        {700, 8192, both, Fault, "reported by the plugin"},
		"unknown, few":       {10, 0, "", Skipped, "limit is unknown"},
		"unknown, many":      {700, 0, "", Warning, "limit is unknown"},
		"profile":            {2000, 0, both, OK, "262144 bytes (set in spinnaker-local.yml)"},
		"profile, unset":     {700, 0, "sql.enabled: true", Fault, "the default, not set in spinnaker-local.yml"},
		"profile, lower name": {2000, 0, both + "\n---\nserver.max-http-header-size: 16384", Fault,
			"16384 bytes"},
		"profile, one name": {2000, 0, "server.max-http-request-header-size: 1MB", Warning,
			"does not set server.max-http-header-size"},
		"profile, placeholder": {2000, 0, "server.max-http-header-size: ${LIMIT}", Warning, `is "${LIMIT}"`},
		"profile, wrong unit":  {10, 0, "server.max-http-header-size: 256Ki", Skipped, "not a size such as 256KB"},
	} {
		t.Run(name, func(t *testing.T) {
			target := &Target{AccountsHeader: NewAccountsHeader(accountNames(c.accounts), nil)}
			target.AccountsHeader.LimitBytes = c.reportedLimit
			if c.profile != "" {
				profile, err := ReadProfile("spinnaker-local.yml", []byte(c.profile))
				must.NoError(t, err)
				target.Profiles = []Profile{profile}
			}
			var got Finding
			for _, finding := range Run(t.Context(), target) {
				if finding.Check == "clouddriver-header-size" {
					got = finding
				}
			}
			if got.Level != c.level || !strings.Contains(got.Text+got.Fix, c.text) {
				t.Errorf("got %+v, want level %s with %q", got, c.level, c.text)
			}
		})
	}
}

func TestHeaderSize_PassesIfHeaderIsRemoved(t *testing.T) {
	target := &Target{AccountsHeader: NewAccountsHeader(accountNames(700), nil)}
	target.AccountsHeader.IsRemoved = true
	findings := Run(t.Context(), target)
	got := findings[slices.IndexFunc(findings, func(f Finding) bool { return f.Check == "clouddriver-header-size" })]
	if got.Level != OK || !strings.Contains(got.Text, "does not send") {
		t.Errorf("got %+v, want a passed check", got)
	}
}

func TestHeaderSize_IsSkippedWithoutAccounts(t *testing.T) {
	if got := runProfileCheck(t, "clouddriver-header-size",
		"server.max-http-header-size: 256KB"); got.Level != Skipped {
		t.Errorf("got %+v, want a skipped check", got)
	}
}

func TestNewAccountsHeader_CountsProviderAccountsOnce(t *testing.T) {
	profile, err := ReadProfile("clouddriver.yml", []byte(`
kubernetes.accounts: [{name: prod}, {name: dev}]
docker-registry: {accounts: [{name: hub}]}
artifacts.s3.accounts: [{name: bucket}]`))
	must.NoError(t, err)
	got := NewAccountsHeader([]string{"prod", "fleet"}, []Profile{profile})
	if want := (AccountsHeader{AccountCount: 4, SizeBytes: len("dev,fleet,hub,prod")}); *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
}
