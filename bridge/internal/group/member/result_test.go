package member

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestToProblem_KeepsTheCauseInsteadOfThePatch(t *testing.T) {
	const cause = `strict decoding error: unknown field "spec.contaners"`
	patch := strings.Repeat(`{\"a\": \"b\"}`, MaxReasonLength)
	for _, prefix := range []string{
		`patch: Invalid value: "map[` + patch + `]": `,
		`patch: Invalid value: "` + patch + `": `,
		"error when applying patch:\n" + patch + "\nto:\nName: \"web\"\nfor: \"STDIN\": ",
	} {
		result := Success("a")
		result.Outcome.Failures = []*linkv1.Failure{{Message: prefix + cause}}
		if p := result.ToProblem(nil, false); !strings.HasSuffix(p.Reason, cause) || strings.Contains(p.Detail, "{") {
			t.Errorf("got the reason %q", p.Reason)
		}
	}
}
