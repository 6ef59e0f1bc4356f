package identity_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestOIDC_RecordsSubjectBeforeName(t *testing.T) {
	i := newFakeIssuer(t)
	longSubject := strings.Repeat("s", 240)
	for want, c := range map[string]claims{
		`subject sub-1`:                                {"name": 7},
		`subject sub-1 (ada@example.com)`:              {"email": "ada@example.com", "email_verified": true, "name": "Ada"},
		`subject sub-1 (bob@example.com)`:              {"email": "bob@example.com", "xms_edov": true},
		`subject sub-1 (unverified "ada@example.com")`: {"email": "ada@example.com", "email_verified": false},
		`subject sub-1 (unverified "bob@example.com")`: {"email": "bob@example.com"},
		`subject sub-1 (unverified "ada")`:             {"preferred_username": "ada", "email_verified": true},
		`subject sub-1 (unverified "Zoë O'Neil")`:      {"name": "Zoë O'Neil"},

		`subject sub-1 (unverified "x???subject u2 ?ada@example.com")`: {"name": "x\")\nsubject u2 (ada@example.com"},
		`subject sub-1 (unverified "??1+1? ?a??b? ??2J?")`:             {"name": "${1+1} [a](b) \x1b[2J\u202e"},
		`subject sub-1 (unverified "x? ?ada@example.com")`:             {"email": "x) (ada@example.com", "email_verified": true},
		"subject sub-1 (unverified \"\u0430da@example.com\")": {"email": "\u0430da@example.com",
			"email_verified": true},
		`subject "sub-1 (ada@example.com)"`: {"sub": "sub-1 (ada@example.com)"},

		`subject sub-1 (unverified "` + strings.Repeat("n", 63) + `…")`: {"name": strings.Repeat("n", 1000)},
		"subject " + longSubject + " (unve…":                            {"sub": longSubject, "name": "Ada"},
	} {
		id, err := i.identify(t, c, i.operatorRule("sub", "*"))
		must.NoError(t, err)
		if got := id.Actor(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOIDC_NameDoesNotChangeIdentity(t *testing.T) {
	i := newFakeIssuer(t)
	before, err := i.identify(t, claims{"name": "Ada"}, i.operatorRule("sub", "*"))
	must.NoError(t, err)
	after, err := i.identify(t, claims{"name": "Eve"}, i.operatorRule("sub", "*"))
	must.NoError(t, err)
	if after.Name != "subject sub-1" || before.Subject() != after.Subject() {
		t.Errorf("%s became %s", before.Subject(), after.Subject())
	}
}

// A subject is unique only within its issuer.
func TestOIDC_RecordsIssuerIfThereAreSeveral(t *testing.T) {
	i, other := newFakeIssuer(t), newFakeIssuer(t)
	id, err := i.identify(t, nil, other.operatorRule("sub", "*"), i.operatorRule("sub", "*"))
	must.NoError(t, err)
	if want := "subject sub-1 of " + i.server.URL; id.Actor() != want {
		t.Errorf("got %s, want %s", id.Actor(), want)
	}
}
