package redact

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The integration tests cover the messages of a current API server. This test covers the other sources of messages.
func TestOutcome_RemovesQuotedValues(t *testing.T) {
	const (
		secret = `{"kind":"Secret","metadata":{"name":"s","namespace":"shop-eu"},"data":{"token":"aHVudGVyMw=="},` +
			`"stringData":{"password":"hun\"ter2","db":"shop","user":"support","env":"test",` +
			`"key":"line one\nline two"}}`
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

// applySecret returns an operation that applies a Secret with one value.
func applySecret(value string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
		Manifests: []byte(`{"kind":"Secret","stringData":{"a":` + strconv.Quote(value) + `}}`)}}}
}

func TestText_RemovesAlteredValues(t *testing.T) {
	for name, c := range map[string]struct{ value, text, want string }{
		"quoted lines":      {"user\nhunter2", `"user\nhunter2" is weak`, `"(omitted)" is weak`},
		"short lines":       {"ab\ncd\n", `"ab\ncd\n" is weak`, `"(omitted)\n" is weak`},
		"quoted twice":      {"me\nhunter2", `\"me\\nhunter2\"`, `\"me\\n(omitted)\"`},
		"after a tab":       {"hunter2", `"a\thunter2"`, `"a\t(omitted)"`},
		"after a byte":      {"hunter2", `"\x00hunter2"`, `"\x00(omitted)"`},
		"after a character": {"hunter2", `"\u003chunter2\u003e"`, `"\u003c(omitted)\u003e"`},
		"in a URL":          {"hunter2", "/check?q=a%3Dhunter2", "/check?q=a%3D(omitted)"},
		"collapsed spaces":  {"open \t sesame", "open sesame is weak", "(omitted) is weak"},
		"truncated":         {"open sesame", "rejected open ses…; 2 more", "rejected (omitted)…; 2 more"},
		"truncated early":   {"hunter2", "rejected hu…", "rejected (omitted)…"},
		"without ellipsis":  {"open sesame", "rejected open ses", "rejected (omitted)"},
		"other truncation":  {"hunter2", "rejected the auth…", "rejected the auth…"},
		"other last word":   {"weakling", "the value is weak", "the value is weak"},
	} {
		if got := Text(applySecret(c.value), c.text); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestText_RemovesOnlyObjects(t *testing.T) {
	const (
		gatekeeper  = `[required-labels] you must provide labels: {"owner"}`
		podSecurity = `unrestricted capabilities (container "web" must set securityContext.capabilities.drop=["ALL"])`
	)
	for text, want := range map[string]string{
		gatekeeper:                                  gatekeeper,
		podSecurity:                                 podSecurity,
		`missing {\"owner\", \"team\"}: [a]`:        `missing {\"owner\", \"team\"}: [a]`,
		`invalid: ["hunter2"]`:                      `invalid: ["(omitted)"]`,
		gatekeeper + ` in {"old": "live"}`:          gatekeeper + " in (omitted)",
		`patch "[{\"value\":\"live\"}]" failed`:     `patch "(omitted)" failed`,
		"object {\n  \"old\": \"live\"\n} failed":   "object (omitted) failed",
		`object "{\n  \"old\": \"live\"\n}" failed`: `object "(omitted)" failed`,
	} {
		if got := Text(applySecret("hunter2"), text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestText_TruncatesLongText(t *testing.T) {
	const value = "open sesame"
	padding := strings.Repeat("x", maxMessageBytes-len(" open ses")) + " "
	for name, c := range map[string]struct{ text, want string }{
		"within a value": {padding + value, padding + "(omitted)…"},
		"within a word":  {padding + "unrelated", padding + "…"},
		"single word":    {padding[:1] + strings.Repeat("é", maxMessageBytes), "…"},
		"at the limit":   {padding + "rejected", padding + "rejected"},
		"long object":    {`{"a":"` + padding + padding + `"} is invalid`, "(omitted) is invalid"},
	} {
		if got := Text(applySecret(value), c.text); got != c.want {
			t.Errorf("%s: got %d bytes that end with %q, want %d", name, len(got), got[max(0, len(got)-20):],
				len(c.want))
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

func TestOutcome_RemovesValuesOfEveryOperation(t *testing.T) {
	ops := slices.Concat(
		operationsWithPayload("secret", `{"kind":"secret","stringData":{"a":"hunter2"}}`),
		operationsWithPayload("template", `{"kind":"Template","objects":[{"kind":"Secret","data":{"a":"hunter2"}}]}`),
	)
	for _, patch := range []string{
		`[{"op":"add","path":"/stringData/a","value":"hunter2"}]`,
		`[{"op":"replace","path":"/data","value":{"a":"aHVudGVyMg=="}}]`,
	} {
		ops = append(ops, &linkv1.Operation{Operation: &linkv1.Operation_Patch{
			Patch: &linkv1.Patch{Kind: "secret", Patch: []byte(patch)}}})
	}

	for _, op := range ops {
		outcome := &linkv1.Outcome{Failures: []*linkv1.Failure{{Context: "in hunter2", Message: "bad hunter2"}}}
		f := Outcome(op, outcome).GetFailures()[0]
		if f.GetContext() != "in (omitted)" || f.GetMessage() != "bad (omitted)" {
			t.Errorf("%v: got %v", op, f)
		}
	}
}

func TestOutcome_NamesMalformedValuesByPath(t *testing.T) {
	for _, c := range []struct{ fields, reason, want string }{
		{`"data":{"a":"hunter2!"}`, "BadRequest", "rejected (data.a must be base64)"},
		{`"stringData":{"a":12345}`, "Invalid", "rejected (stringData.a must be a string)"},
		{`"data":"hunter2"`, "", "rejected (data must be a map)"},
		{`"data":{"password=hunter2":1}`, "BadRequest", "rejected"}, // An invalid key may be a misplaced value.
		{`"data":{"a":"hunter2!"}`, "Forbidden", "rejected"},
	} {
		op := operationsWithPayload("secret", `{"kind":"Secret",`+c.fields+`}`)[0]
		failure := &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: c.reason, Message: "rejected"}
		outcome := Outcome(op, &linkv1.Outcome{Failures: []*linkv1.Failure{failure}})
		if got := outcome.GetFailures()[0].GetMessage(); got != c.want {
			t.Errorf("%s, %s: got %q, want %q", c.fields, c.reason, got, c.want)
		}
	}
}
