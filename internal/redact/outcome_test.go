package redact

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The integration tests cover the messages of a current API server. This test covers the other sources of messages.
func TestOutcome_RemovesQuotedValues(t *testing.T) {
	const (
		secret = `{"kind":"Secret","metadata":{"name":"s","namespace":"shop-eu"},"data":{"token":"aHVudGVyMw=="},` +
			`"stringData":{"password":"hun\"ter2","db":"shop","user":"support","env":"test","key":"line one\nline two"}}`
		denied = `admission webhook "policy" denied the request: `
	)
	for name, c := range map[string]struct{ manifests, message, want string }{
		"plain":   {secret, denied + `hun"ter2 is weak`, denied + "(omitted) is weak"},
		"escaped": {secret, denied + `"hun\"ter2" is weak`, denied + `"(omitted)" is weak`},
		"base64":  {secret, denied + "aHVuInRlcjI= and hunter3", denied + "(omitted) and (omitted)"},
		"line":    {secret, denied + "bad key: line two", denied + "bad key: (omitted)"},
		"word":    {secret, denied + "test is not the latest", denied + "(omitted) is not the latest"},
		"live object": {secret, denied + `{"data":{"old":"a}b"}} is protected`,
			denied + "(omitted) is protected"},
		"Go type": {secret, `Invalid value: "{\"data\":{}}": not of type []uint8`,
			`Invalid value: "(omitted)": not of type []uint8`},
		"truncated": {secret, denied + "map[metadata:map[name:s] old:hunt", denied + "(omitted)"},
		"patch": {secret, "error when applying patch:\n{\"a\":\"old\"}\nto:\nName: \"s\"\nfor: \"STDIN\": " + denied +
			"no", `error when applying patch (omitted) for: "STDIN": ` + denied + "no"},
		"old API server": {secret, "error found in #10 byte of ...|er2|..., bigger context ...|ter2|...",
			"error found in #10 byte of (omitted)"},
		"invalid YAML": {"kind: Secret\ndata: {a: *hunter2}", "yaml: unknown anchor 'hunter2' referenced",
			"yaml: unknown anchor (omitted) referenced"},
		"embedded": {`{"kind":"ConfigMap","data":{"a":"kind: Secret\nstringData: {b: hunter2}","c":"public"}}`,
			denied + "hunter2, public", denied + "(omitted), public"},
		"namespace": {secret, `namespaces "shop-eu" not found`, `namespaces "shop-eu" not found`},
		"dry run":   {secret, "the webhook does not support dry run", "the webhook does not support dry run"},
	} {
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(
			c.manifests)}}}
		original := &linkv1.Outcome{Warnings: []string{c.message}, Notes: []string{c.message},
			Failures: []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_SERVER, Message: c.message}}}
		o := Outcome(op, original)
		for _, got := range []string{o.GetFailures()[0].GetMessage(), o.GetWarnings()[0], o.GetNotes()[0]} {
			if got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		}
		if original.GetFailures()[0].GetMessage() != c.message {
			t.Errorf("%s: the original outcome was changed", name)
		}
	}
}

func TestFailureWithFields_CopiesNoValue(t *testing.T) {
	for message, want := range map[string]string{
		`The Secret "s" is invalid: data[tls.key]: Required value`:            "data[tls.key]: Required value",
		`The Secret "s" is invalid: data[a]: Invalid value: "hunter2": no`:    "data[a]: Invalid value",
		`admission webhook "policy" denied the request: hunter2 is too short`: "Invalid " + omittedNotice,
	} {
		if got := FailureWithFields(&linkv1.Failure{Reason: "Invalid", Message: message}); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}
