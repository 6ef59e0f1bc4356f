package doctor

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Gate lists every account that a user can write to in the X-SPINNAKER-ACCOUNTS header of its requests, and the other
// services forward that header. Each service responds with HTTP 400 if the headers of a request exceed its limit.
const (
	// defaultHeaderLimit is Spring Boot's default limit for the size of request headers. No Spinnaker service raises
	// it.
	defaultHeaderLimit = 8 << 10
	// headerOverheadBytes is the space reserved for the request line and all other headers. They take about 650 bytes
	// in a request from Gate, and Orca adds headers that identify the execution.
	headerOverheadBytes = 1024
	// headerWarningPercent is the header size at which the check warns, as a percentage of the limit.
	headerWarningPercent = 75
	// recommendedHeaderLimit is the limit that "fairlead install" sets.
	recommendedHeaderLimit = 256 << 10

	// headerLimitSetting is the Spring setting for the header limit in Spring Boot 3 (Spinnaker 2025.4).
	// legacyHeaderLimitSetting is the same setting in earlier versions.
	headerLimitSetting       = "server.max-http-request-header-size"
	legacyHeaderLimitSetting = "server.max-http-header-size"
)

// AccountsHeader is the X-SPINNAKER-ACCOUNTS header of a user who can write to every account.
type AccountsHeader struct {
	// AccountCount is the number of accounts and groups. SizeBytes is the length of their comma-separated names.
	AccountCount, SizeBytes int
	// LimitBytes is the limit that the plugin read from Clouddriver's web server, or 0 if the limit is unknown.
	LimitBytes int
	// IsRemoved is true if the plugin has reported that Spinnaker's release has no such header.
	IsRemoved bool
}

// NewAccountsHeader returns the header for the named accounts and the accounts in profiles. It leaves LimitBytes at 0.
func NewAccountsHeader(names []string, profiles []Profile) *AccountsHeader {
	names = slices.Clone(names)
	for _, profile := range profiles {
		for path, name := range profile.values {
			// Count only cloud provider accounts, because artifact accounts are not in the header.
			if providerAccountNamePattern.MatchString(path) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return &AccountsHeader{AccountCount: len(names), SizeBytes: len(strings.Join(names, ","))}
}

var providerAccountNamePattern = regexp.MustCompile(`^[a-z]+\.accounts\[\d+]\.name$`)

func (h *AccountsHeader) requestBytes() int { return h.SizeBytes + headerOverheadBytes }

func (h *AccountsHeader) isNearLimit(limit int) bool {
	return float64(h.requestBytes()) > float64(limit)*headerWarningPercent/100
}

func (h *AccountsHeader) describeSize() string {
	return fmt.Sprintf("with X-SPINNAKER-ACCOUNTS for %d accounts, request headers take about %d bytes", h.AccountCount,
		h.requestBytes())
}

// recommendedFix returns the advice to raise the header limit. The limit that it recommends leaves room for additional
// accounts.
func (h *AccountsHeader) recommendedFix() string {
	limit := recommendedHeaderLimit
	for h.isNearLimit(limit) {
		limit *= 2
	}
	return fmt.Sprintf("set %s and %s to %dKB for all Spinnaker services and restart them "+
		"(the files from \"fairlead install\" set %dKB, see docs/guides/production.md#request-header-limit)",
		headerLimitSetting, legacyHeaderLimitSetting, limit>>10, recommendedHeaderLimit>>10)
}

// checkAgainstLimit checks the header size against a known limit. source describes where the limit comes from.
func (h *AccountsHeader) checkAgainstLimit(limit int, source string) []Finding {
	text := fmt.Sprintf("%s, and Clouddriver's limit is %d bytes (%s)", h.describeSize(), limit, source)
	switch {
	case h.requestBytes() > limit:
		return errorFinding(reasoncode.TooLarge,
			text+", so requests of users who can deploy to all accounts fail with HTTP 400", h.recommendedFix())
	case h.isNearLimit(limit):
		return warningFinding(reasoncode.NearLimit,
			text+", above which requests fail with HTTP 400", h.recommendedFix())
	}
	return []Finding{{Level: OK, Text: text}}
}

// unknownLimitFindings returns the findings for the case that Clouddriver's header limit is unknown. It returns a
// warning if the header is near or above the default limit. Otherwise, it reports the check as skipped.
func (h *AccountsHeader) unknownLimitFindings(reason string) []Finding {
	text := "Clouddriver's header limit is unknown: " + reason
	if !h.isNearLimit(defaultHeaderLimit) {
		return []Finding{{Level: Skipped, Text: text}}
	}
	return noteFinding(reasoncode.NearLimit,
		fmt.Sprintf("%s: %s, and the default limit is %d bytes", text, h.describeSize(), defaultHeaderLimit),
		h.recommendedFix())
}

func headerChecks() []check {
	const success = "the list of a user's accounts fits Clouddriver's header limit"
	return []check{{name: "clouddriver-header-size", successMessage: success, run: checkHeaderSize,
		skipReason: func(env *checkInput) string {
			if env.AccountsHeader == nil {
				return requiresBridgeOrDatabase
			}
			return ""
		}}}
}

func checkHeaderSize(_ context.Context, env *checkInput) []Finding {
	header := env.AccountsHeader
	switch {
	case header.IsRemoved:
		return []Finding{{Level: OK, Text: "this Spinnaker release does not send X-SPINNAKER-ACCOUNTS"}}
	case header.LimitBytes > 0:
		return header.checkAgainstLimit(header.LimitBytes, "reported by the plugin")
	case len(env.Profiles) == 0:
		return header.unknownLimitFindings("no plugin has reported it (to check the profiles, pass --config and --profile)")
	}
	profile := env.mergedProfile()
	var limits []int
	var unset []string
	for _, setting := range []string{headerLimitSetting, legacyHeaderLimitSetting} {
		value := profile.get(setting)
		if value == "" {
			unset = append(unset, setting)
			continue
		}
		limit, ok := parseDataSize(value)
		if !ok {
			return header.unknownLimitFindings(fmt.Sprintf("%s is %q in %s, not a size such as 256KB", setting, value,
				profile.Name))
		}
		limits = append(limits, limit)
	}
	if len(limits) == 0 {
		return header.checkAgainstLimit(defaultHeaderLimit, "the default, not set in "+profile.Name)
	}
	findings := header.checkAgainstLimit(slices.Min(limits), "set in "+profile.Name)
	if len(unset) > 0 && findings[0].Level == OK && header.isNearLimit(defaultHeaderLimit) {
		return header.unknownLimitFindings(fmt.Sprintf("%s does not set %s, and the name that applies depends on the version",
			profile.Name, unset[0]))
	}
	return findings
}

var dataSizePattern = regexp.MustCompile(`^(\d{1,9})\s*(B|KB|MB)?$`)

// parseDataSize parses a positive size in Spring's notation, in which 1KB is 1,024 bytes.
func parseDataSize(value string) (bytes int, ok bool) {
	match := dataSizePattern.FindStringSubmatch(strings.TrimSpace(value))
	if match == nil {
		return 0, false
	}
	amount, err := strconv.Atoi(match[1])
	return amount << map[string]int{"KB": 10, "MB": 20}[match[2]], err == nil && amount > 0
}
