package kubectlcmd

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	web      = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"shop"}}`
	webList  = `{"apiVersion":"v1","kind":"List","items":[` + web + `]}`
	webTable = `{"apiVersion":"meta.k8s.io/v1","kind":"Table","columnDefinitions":[
		{"name":"Name","type":"string","format":"name"},{"name":"Ready"},{"name":"Images","priority":1}],
		"rows":[{"cells":["web",1000000,"a\u009b2J"],"object":` + web + `}]}`
)

func TestPrinter_FormatsOutputInATerminal(t *testing.T) {
	for _, c := range []struct{ line, content, want string }{
		{"get deploy", webTable + webTable, "NAME   READY\nweb    1000000\nweb    1000000\n"},
		{"get deploy -o wide", webTable, "NAME   READY     IMAGES\nweb    1000000   a\ufffd2J\n"},
		{"get deploy,pod -A", webTable,
			"NAMESPACE   NAME                  READY\nshop        deployment.apps/web   1000000\n"},
		{"get deploy", `{"member":"a"}` + webTable + `{"member":"old"}` + webList + `{"member":"b"}` + webTable,
			"CLUSTER   NAME   READY\na         web    1000000\nb         web    1000000\n\n" +
				"CLUSTER   NAME   AGE\nold       web    <unknown>\n" +
				"Some columns are missing, because the bridge, an agent or the API does not support tables."},
		{"get pod -n shop", `{"apiVersion":"meta.k8s.io/v1","kind":"Table"}`, "No resources found in shop namespace."},
		{"get deploy -o name", webList, "deployment.apps/web\n"},
		{"get pod a -o yaml", `{"apiVersion":"v1","kind":"Pod","spec":"\u001b\u009b"}`,
			"apiVersion: v1\nkind: Pod\nspec: \"\\e\\x9B\"\n"},
		{"apply -f web.yaml", webList, "deployment.apps/web applied\n"},
	} {
		command := kubectl.SplitClientFlags(strings.Fields(c.line))
		op, _, err := kubectl.Parse(command.Arguments, []byte(web))
		must.NoError(t, err)
		p, err := newPrinter(command, true, "table")
		must.NoError(t, err)
		if text, note, err := p.format([]byte(c.content), op.GetList()); err != nil || text+note != c.want {
			t.Errorf("%s: got %q, %v; want %q", c.line, text+note, err, c.want)
		}
	}
}

func TestNewPrinter_KeepsTheOutputOfScripts(t *testing.T) {
	for _, line := range []string{"get pods", "get pods -o json", "apply -f -", "logs web", "delete pod web"} {
		if p, err := newPrinter(kubectl.SplitClientFlags(strings.Fields(line)), false, "yaml"); p != nil || err != nil {
			t.Errorf("%s: got %v, %v; want no printer", line, p, err)
		}
	}
}

// printInPipe returns what a command prints for the bridge's output if standard output is not a terminal.
func printInPipe(t *testing.T, line, content string) (string, error) {
	t.Helper()
	p, err := newPrinter(kubectl.SplitClientFlags(strings.Fields(line)), false, "table")
	must.NoError(t, err)
	if p == nil {
		return content, nil
	}
	text, _, err := p.format([]byte(content), nil)
	return text, err
}

func TestPrinter_OmitsOnlySecretValuesInAPipe(t *testing.T) {
	const secret = `{"apiVersion":"v1",  "data": {"a": VALUE ,"b":VALUE},
		"kind":"Secret","metadata":{"annotations":{"kubernetes.io/change-cause":VALUE,"owner":"<ada>",
		"kubectl.kubernetes.io/last-applied-configuration": APPLIED},"name":"db"}}` + "\n"
	const other = `{"kind":"ConfigMap","data":{"reference":"{\"metadata\":{},\"kind\":\"Secret\"}"},"n":[1.0,null,[]]}`
	withValues := strings.NewReplacer("VALUE", `"aHVudGVyMg=="`,
		"APPLIED", `"{\"kind\":\"Secret\",\"stringData\":{\"a\":\"hunter2\"}}\n"`)
	withoutValues := strings.NewReplacer("VALUE", `"(omitted)"`, "APPLIED", `"(omitted)"`)

	for _, template := range []string{
		"", secret, other, secret + other + secret, `{"items":[` + other + "," + secret + `],"kind":"List"}`,
	} {
		content := withValues.Replace(template)
		redacted := withoutValues.Replace(template)
		for line, want := range map[string]string{
			"apply -f -": redacted, "create -f -": redacted, "replace -f -": redacted,
			"apply -o json -f -": content, "get secret db": content,
		} {
			if got, err := printInPipe(t, line, content); err != nil || got != want {
				t.Errorf("%s: got %s, %v; want %s", line, got, err, want)
			}
		}
	}
	if got, err := printInPipe(t, "apply -f -", `{"data":{"a":"aHVudGVyMg=="},"ki`); err == nil || got != "" {
		t.Errorf("truncated output: got %q, %v", got, err)
	}
}
