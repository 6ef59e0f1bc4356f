package legacy

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestProblemCode_ReadsReleasedMessages(t *testing.T) {
	const server = "API server https://credentials.forbidden.tls:14010 "
	for _, c := range []struct{ want, message string }{
		{"", ""},
		{"Unknown", "something else on port 401"},
		{"Unreachable", server + "is not responding: dial tcp 10.0.0.1:14030: connect: connection refused"},
		{"Unreachable", server + "does not answer: net/http: TLS handshake timeout"},
		{"TLSFailed", server + `is not responding: Get "https://a/api?timeout=32s": tls: failed to verify certificate`},
		{"Unauthorized", server + "rejected the account's credentials (401 Unauthorized)"},
		{"Unauthorized", server + "does not take the account's credentials (401 Unauthorized)"},
		{"CredentialsUnavailable", server + "is not responding: getting credentials: exec: executable aws failed"},
		{"Forbidden", server + "denies the account's user access to every kind (403 Forbidden)"},
		{"Forbidden", server + "knows the account's user and forbids it everything"},
		{"InvalidConfiguration", "served as before, since what is new cannot be used: 401 Unauthorized"},
		{"ListFailed", "cannot cache pod: access is forbidden"},
		{"NoEligibleAgent", "no agent is connected"},
		{"NoEligibleAgent", `no agent of zone "eu" is connected`},
		{"NoEligibleAgent", `none of the connected agents is authorized for account "a"`},
		{"Disconnected", "no agent is connected for zone eu; cached resources are kept"},
		{"Disconnected", "no agent of zone eu is connected; what is cached stays"},
		{"Released", "it was released to Clouddriver's own polling; run"},
		{"ServedByArmory", "the Armory Scale Agent serves it still: its caching here waits"},
	} {
		if got := ProblemCode("", c.message); string(got) != c.want {
			t.Errorf("%q: got %q, want %q", c.message, got, c.want)
		}
	}
}

func TestProblemCode_PrefersWellFormedCode(t *testing.T) {
	for code, want := range map[string]string{"Newer": "Newer", "a/b": "Unknown", strings.Repeat("A", 65): "Unknown"} {
		if got := ProblemCode(code, "401 Unauthorized"); string(got) != want {
			t.Errorf("%q: got %q, want %q", code, got, want)
		}
	}
}

func TestIsUnsupportedOperation(t *testing.T) {
	for failure, want := range map[*linkv1.Failure]bool{
		{ReasonCode: "UnsupportedOperation", Message: "reworded"}:    true,
		{Message: "this agent does not support the operation <nil>"}: true,
		{Message: "no objects passed to apply"}:                      false,
	} {
		if IsUnsupportedOperation(failure) != want {
			t.Errorf("%v: want %t", failure, want)
		}
	}
}
