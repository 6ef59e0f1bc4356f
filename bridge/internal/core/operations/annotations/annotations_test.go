package annotations

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeRunner counts the operations that reach it.
type fakeRunner struct{ calls int }

func (r *fakeRunner) Run(context.Context, string, *linkv1.Operation, call.Options, io.Writer) (*linkv1.Outcome, error) {
	r.calls++
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, nil
}

func manifest(annotation string) string {
	return "---\napiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  annotations: {" + annotation + "}\n"
}

func TestGuard_RejectsOnlyInvalidAnnotations(t *testing.T) {
	const (
		apply      = "apply -o json -f -"
		mergePatch = "patch deployment web --type merge --patch "
		jsonPatch  = "patch deployment web --type json --patch "
		badWait    = `annotation fairlead.io/wait: invalid value "yes"`
	)
	valid, invalid := manifest("fairlead.io/fail-after: 30s"), manifest(`fairlead.io/wait: "yes"`)
	for name, c := range map[string]struct{ args, stdin, resume, want string }{
		"valid":           {args: apply, stdin: valid},
		"second manifest": {args: apply, stdin: valid + invalid, want: `Deployment "web": ` + badWait},
		"create":          {args: "create -o json -f -", stdin: invalid, want: badWait},
		"replace":         {args: "replace -o json -f -", stdin: invalid, want: badWait},
		"misspelled":      {args: apply, stdin: manifest("fairlead.io/failafter: 30s"), want: "did you mean"},
		"many":            {args: apply, stdin: strings.Repeat(invalid, maxProblems+2), want: "; and 2 more"},
		"single account":  {args: apply, stdin: manifest(`fairlead.io/verify: "true"`), want: "only in a group"},
		"undecodable":     {args: apply, stdin: "{"},
		"resumed":         {args: apply, stdin: invalid, resume: "token"},
		"no manifest":     {args: "delete deployment/web"},
		"merge patch": {want: badWait,
			args: mergePatch + `{"metadata":{"annotations":{"fairlead.io/wait":"yes"}}}`},
		"merge removal": {args: mergePatch + `{"metadata":{"annotations":{"fairlead.io/wiat":null}}}`},
		"JSON patch": {want: badWait,
			args: jsonPatch + `[{"op":"add","path":"/metadata/annotations/fairlead.io~1wait","value":"yes"}]`},
		"JSON patch of all annotations": {want: badWait,
			args: jsonPatch + `[{"op":"replace","path":"/metadata/annotations","value":{"fairlead.io/wait":"yes"}}]`},
		"JSON patch of the metadata": {want: badWait,
			args: jsonPatch + `[{"op":"add","path":"/metadata","value":{"annotations":{"fairlead.io/wait":"yes"}}}]`},
		"JSON removal": {args: jsonPatch + `[{"op":"remove","path":"/metadata/annotations/fairlead.io~1wiat"}]`},
	} {
		t.Run(name, func(t *testing.T) {
			op, mutation, err := kubectl.Parse(strings.Fields(c.args), []byte(c.stdin))
			if err != nil {
				t.Fatal(err)
			}
			next, opts := &fakeRunner{},
				call.Options{IsMutation: mutation, Resumption: call.Resumption{Token: c.resume}}
			outcome, err := Guard{Next: next}.Run(t.Context(), "prod", op, opts, io.Discard)
			message := kubectl.ErrorMessage(op, outcome, err)
			if !strings.Contains(message, c.want) || (message == "") != (c.want == "") ||
				(next.calls == 1) != (c.want == "") {
				t.Errorf("got %q and %d operations, want %q", message, next.calls, c.want)
			}
			isInvalid := c.want != "" || c.resume != ""
			if err := errors.Join(ValidateOperations(op), RejectVerification(op)); (err != nil) != isInvalid {
				t.Errorf("the validation without a runner returned %v", err)
			}
		})
	}
}

func TestGuard_WarnsAboutAnnotationsWithoutEffect(t *testing.T) {
	widget := strings.NewReplacer("apps/v1", "example.com/v1", "Deployment", "Widget").Replace
	for stdin, want := range map[string]string{
		manifest("fairlead.io/fail-after: 30s"):         "",
		widget(manifest(`fairlead.io/wait: "true"`)):    "",
		manifest(`fairlead.io/wait: "true"`):            `Deployment "web": annotation fairlead.io/wait has no effect`,
		widget(manifest("fairlead.io/fail-after: 30s")): `Widget "web": annotation fairlead.io/fail-after has no effect`,
	} {
		op, mutation, err := kubectl.Parse(strings.Fields("apply -o json -f -"), []byte(stdin))
		if err != nil {
			t.Fatal(err)
		}
		next := &fakeRunner{}
		outcome, err := Guard{Next: next}.Run(t.Context(), "prod", op, call.Options{IsMutation: mutation}, io.Discard)
		got := strings.Join(outcome.GetWarnings(), "\n")
		if err != nil || next.calls != 1 || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("got the warnings %q, the error %v and %d operations, want %q", got, err, next.calls, want)
		}
	}
}
