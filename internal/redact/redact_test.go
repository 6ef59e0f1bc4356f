package redact

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// checkOperations checks each operation and its dry run.
func checkOperations(t *testing.T, want bool, ops ...*linkv1.Operation) {
	t.Helper()
	for _, op := range ops {
		dryRun := &linkv1.Operation{Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: op}}}
		if MayTouchSecret(op) != want || MayTouchSecret(dryRun) != want {
			t.Errorf("MayTouchSecret(%v) or its dry run is not %t", op, want)
		}
	}
}

func TestMayTouchSecret_Kinds(t *testing.T) {
	for kind, want := range map[string]bool{
		"secret": true, "secrets": true, "Secret": true, "SECRETS": true, "v1/Secret": true, "secrets.v1.": true,
		"Secret.v1": true, "secret/db": true, "configmap,secret": true, "": true,
		"configmap": false, "deployment.apps": false, "externalsecrets.external-secrets.io": false,
	} {
		checkOperations(t, want,
			&linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: kind}}},
			&linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{Kinds: []string{kind}}}},
			&linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{Objects: []string{kind}}}},
			&linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{Kind: kind}}},
			&linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{Kind: kind}}},
			&linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: kind}}})
	}
	checkOperations(t, true, nil, &linkv1.Operation{})
	checkOperations(t, true, operationsWithPayload("template", `{"objects":[{"kind":"Secret"}]}`)...)
}

func TestMayTouchSecret_Manifests(t *testing.T) {
	for _, c := range []struct {
		manifests string
		want      bool
	}{
		{`{"kind":"Secret"}`, true},
		{`{"kind":"secret"}`, true},
		{`{"kind":"Pod"}{"\u006bind":"Secre\u0074"}`, true},
		{"kind: Pod\n---\nkind: !!str Secret\n", true},
		{"kind: Pod\n---\nx: &k Secret\nkind: *k\n", true},
		{`{"kind":"secret","Kind":"Pod"}`, true},
		{`{"kind":"List","items":[{"kind":"Pod"},{"kind":"List","items":[{"kind":"secret"}]}]}`, true},
		{`{"kind":"List","items":[{"data":{}}]}`, true},
		{`{"kind":"List","items":{"data":{}}}`, true},
		{`{"kind":"SecretList","items":[]}`, true},
		{`{"kind":"Template","objects":[{"kind":"Secret"}]}`, true},
		{`{"stringData":{}}`, true},
		{`{"kind":"Pod"}{"stringData":`, true},
		{"kind: Pod\n---\n\t: [", true},
		{`[{"kind":"Pod"}]`, true},
		{"---\n", true},
		{"", true},
		{`{"kind":"Pod","spec":{"imagePullSecrets":[{"name":"secret"}]}}`, false},
		{`{"kind":"Pod"} {"kind":"ConfigMap"}`, false},
		{"---\nkind: Pod\n---\n# comment\n---\nkind: Service\n", false},
		{`{"kind":"List","items":[{"kind":"Pod"}]}`, false},
	} {
		m := []byte(c.manifests)
		checkOperations(t, c.want,
			&linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: m}}},
			&linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: m, ServerSide: true}}},
			&linkv1.Operation{Operation: &linkv1.Operation_Create{Create: &linkv1.Create{Manifests: m}}},
			&linkv1.Operation{Operation: &linkv1.Operation_Replace{Replace: &linkv1.Replace{Manifests: m}}})
	}
}

func TestMayHaveTouchedSecret_FailsClosed(t *testing.T) {
	for _, c := range []struct {
		verb, target string
		want         bool
	}{
		{"apply", "shop/ConfigMap first-of-several", true},
		{"rehearsal", "shop/Deployment web", true},
		{"future verb", "shop/Deployment web", true},
		{"patch", "shop/secrets.v1. db", true},
		{"list", "shop/pod,secret", true},
		{"get", "", true},
		{"patch", "shop/deployment web", false},
		{"rollout undo", "shop/deployment web", false},
	} {
		if got := MayHaveTouchedSecret(c.verb, c.target); got != c.want {
			t.Errorf("MayHaveTouchedSecret(%q, %q) = %t", c.verb, c.target, got)
		}
	}
}

func TestFailure_SurvivesRedactionOnRead(t *testing.T) {
	for want, f := range map[string]*linkv1.Failure{
		"Invalid":     {Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Invalid", Message: "hunter2", Context: "hunter2"},
		"Error":       {Cause: linkv1.Failure_CAUSE_SERVER, Reason: "hunter2"},
		"Unreachable": {Cause: linkv1.Failure_CAUSE_UNREACHABLE, Message: "hunter2"},
		"UnknownKind": {Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: "hunter2"},
	} {
		want += " " + omittedNotice
		if got := FailureMessage(f); got != want || HistoryReason("failed", got) != want || MemberError(got) != want {
			t.Errorf("Failure(%v) = %q, want %q before and after a read", f, got, want)
		}
	}
}

func TestHoldsSecret_FindsSecretAtAnyDepth(t *testing.T) {
	for document, want := range map[string]bool{
		`{"kind":"Secret"}`:     true,
		`{"kind":"SecretList"}`: true,
		`{"kind":"Template","spec":{"objects":[{"kind":"Secret"}]}}`: true,
		`{"kind":"ConfigMap","data":{"a":"kind: Secret"}}`:           true,
		`{"kind":"SecretStore","spec":{"names":["Secret"]}}`:         false,
	} {
		var object map[string]any
		must.NoError(t, json.Unmarshal([]byte(document), &object))
		if got := HoldsSecret(object); got != want {
			t.Errorf("HoldsSecret(%s) = %t", document, got)
		}
	}
}

func TestHistoryReason_DoesNotChangeApparentResult(t *testing.T) {
	for _, c := range []struct{ outcome, reason, want string }{
		{"succeeded", "", ""},
		{"succeeded", "Invalid hunter2", WarningMessage},
		{"failed", "Invalid hunter2", "Invalid " + omittedNotice},
		{"future outcome", "hunter2", "Error " + omittedNotice},
		{"unknown", "the agent disconnected", "the agent disconnected"},
	} {
		if got := HistoryReason(c.outcome, c.reason); got != c.want {
			t.Errorf("HistoryReason(%q, %q) = %q, want %q", c.outcome, c.reason, got, c.want)
		}
	}
}

func TestMemberError_DistinguishesRejectionFromUnknownResult(t *testing.T) {
	for problem, want := range map[string]string{
		"":                                       "",
		"Error from server (Forbidden): hunter2": "Forbidden " + omittedNotice,
		"Forbidden hunter2":                      unknownResultMessage,
	} {
		if got := MemberError(problem); got != want {
			t.Errorf("MemberError(%q) = %q, want %q", problem, got, want)
		}
	}
}

func FuzzStoredText_IsFixedAndIdempotent(f *testing.F) {
	for _, seed := range []string{
		"", " ", "Invalid ", "Error from server (", "Error from server (Invalid): ", WarningMessage,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, prefix string) {
		for name, redact := range map[string]func(string) string{
			"failed":    func(text string) string { return HistoryReason("failed", text) },
			"succeeded": func(text string) string { return HistoryReason("succeeded", text) },
			"problem":   MemberError,
			"summary":   func(text string) string { return RolloutError("stopped:\n" + text) },
		} {
			got := redact(prefix + "hunter2")
			if got == "" || strings.Contains(got, "hunter2") || redact(got) != got {
				t.Errorf("%s: %q, then %q", name, got, redact(got))
			}
		}
	})
}
