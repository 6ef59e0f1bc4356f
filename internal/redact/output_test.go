package redact

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestResources_ReplacesOnlySecretValues(t *testing.T) {
	// Each $ is a value that must be replaced.
	for name, template := range map[string]string{
		"data":            `{"kind":"Secret","type":"Opaque","data":{"a":$, "b": $},"stringData":{"c":$}}`,
		"kind after data": "{\n  \"data\": {\"a\": $},\n  \"kind\": \"Secret\"\n}\n",
		"list":            `{"items":[{"kind":"ConfigMap","data":{"a":"b"}},{"kind":"Secret","data":{"a":$}}]}`,
		"stream":          `{"kind":"Pod","size":1e999} {"kind":"Secret","data":{"a":$}}`,
		"malformed data":  `{"kind":"Secret","data":[$,{"a":{"b":$}}]}`,
		"recorded patch":  `{"kind":"Secret","metadata":{"annotations":{"a":"b","kubernetes.io/change-cause":$}}}`,
		"other kind":      `{"kind":"ConfigMap","data":{"a":"b"},"annotations":{"kubernetes.io/change-cause":"c"}}`,
		"reference":       `{"kind":"Gateway","note":"{\"kind\":\"Secret\",\"name\":\"tls\"}"}`,
		"embedded data":   `{"kind":"Secret","note":"data: public"}`,
		"text":            `secret "db" deleted`,
	} {
		got, err := Resources([]byte(strings.ReplaceAll(template, "$", `"hunter2"`)))
		if want := strings.ReplaceAll(template, "$", `"(omitted)"`); err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
		}
	}
}

func TestResources_ReplacesStringThatEmbedsSecret(t *testing.T) {
	for _, embedded := range []string{
		`{\"kind\":\"Secret\",\"data\":{\"a\":\"hunter2\"}}`,
		`kind: Secret\nstringData:\n  a: hunter2`,
	} {
		got, err := Resources([]byte(`{"kind":"Pod","note":"` + embedded + `"}`))
		if want := `{"kind":"Pod","note":"(omitted)"}`; err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v", embedded, got, err)
		}
	}
}

func TestResources_ReturnsNothingOfInvalidJSON(t *testing.T) {
	for _, content := range []string{
		"kind: Secret\ndata: {a: hunter2}",
		`{"kind":"Secret","data":{"a":"hunter2"`,
		`{"data":{"a":"hunter2"},"ki`,
		`{"kind":"Pod"} {"kind":"Secret","data":{"a":hunter2}}`,
	} {
		if got, err := Resources([]byte(content)); len(got) > 0 || !errors.Is(err, errInvalidJSON) {
			t.Errorf("%s: got %s, %v", content, got, err)
		}
	}
}

func TestResources_ReplacesLastAppliedCopyOfEmbeddedSecret(t *testing.T) {
	const template = `{"kind":"ConfigMap","data":{"secret.yaml":%q},` +
		`"metadata":{"annotations":{"kubectl.kubernetes.io/last-applied-configuration":%q}}}`
	for _, secret := range []string{
		"apiVersion: v1\nkind: Secret\nstringData:\n  password: hunter2\n",
		"kind: \"Secret\"\r\nstringData: {password: hunter2}",
		"kind:\tSecret\nstringData: {password: hunter2}",
		"kind:\n  Secret\nstringData: {password: hunter2}",
		`{"kind":"Secret","stringData":{"password":"hunter2"}}`,
		"{\"kind\"\t:\r\n\"Secret\",\"stringData\":{\"password\":\"hunter2\"}}",
	} {
		lastApplied := fmt.Sprintf(`{"kind":"ConfigMap","data":{"secret.yaml":%q}}`, secret)
		got, err := Resources(fmt.Appendf(nil, template, secret, lastApplied))
		if want := fmt.Sprintf(template, omittedValue, omittedValue); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
