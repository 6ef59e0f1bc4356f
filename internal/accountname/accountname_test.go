package accountname_test

import (
	"strings"
	"testing"
	"unicode"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
)

func TestValidate_AcceptsNamesThatClouddriverServes(t *testing.T) {
	for _, name := range []string{
		"prod", "_prod", "-prod", "admin@prod.eu-west-1.eksctl.io", "team+a=b", "prod (EU)", "zürich", "本番", "🚀",
		"arn:aws:eks:eu-west-1:123456789012:cluster", `it's "<b>" & $(id) #1`,
		"gke_np-warehouse-shared-acme_us-east1_warehouse-shared-k8s-np-us-east1-blue",
		strings.Repeat("n", limits.AccountNameBytes), strings.Repeat("n", 94) + ":x",
	} {
		if err := accountname.Validate(name); err != nil {
			t.Errorf("name %q: %v", name, err)
		}
		if err := accountname.ValidatePattern(name); err != nil {
			t.Errorf("pattern %q: %v", name, err)
		}
	}
}

func TestValidate_ExplainsRejections(t *testing.T) {
	for name, want := range map[string]string{
		"": "must not be empty",
		"arn:aws:eks:eu-west-1:123456789012:cluster/prod": "'/', because Clouddriver rejects it in URL paths",
		`a\b`: "URL paths", "a%b": "URL paths", "a;b": "URL paths", "..": "URL paths",
		"a,b": "with commas", "a*": "wildcard", "a?": "wildcard", "a[1]": "wildcard", "${a}": "expression",
		"a\nb": "invisible", "a\u202eb": "invisible", "a\xffb": "invisible", "a ": "space", " a": "space",
		"encrypted:s3!b:x":             "secret reference",
		strings.Repeat("n", 95) + ":x": "first ':' after 94 characters",
		strings.Repeat("ü", 127):       "254 bytes, maximum 253",
	} {
		if err := accountname.Validate(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", name, err, want)
		}
	}
}

func TestValidatePattern_AllowsOnlyTheAsteriskWildcard(t *testing.T) {
	for pattern, valid := range map[string]bool{
		"*": true, "* eu *": true, "*@prod:*": true, "": false, "prod-?": false, "prod-[ab]": false, "a,b": false,
	} {
		if err := accountname.ValidatePattern(pattern); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid: %t", pattern, err, valid)
		}
	}
}

func TestConflict_CoversTheDatabaseAndFiat(t *testing.T) {
	for r := range rune(0x20000) {
		// Java's equalsIgnoreCase converts each character to uppercase and then to lowercase.
		name, inFiat := string(r)+"x", string(unicode.ToLower(unicode.ToUpper(r)))+"x"
		for _, other := range []string{inFiat, cats.Fold(name)} {
			if accountname.Validate(name) == nil && !accountname.Conflict(name, other) {
				t.Errorf("%+q does not conflict with %+q", name, other)
			}
		}
	}
	if accountname.Conflict("zürich", "zuerich") {
		t.Error("different names conflict")
	}
}
