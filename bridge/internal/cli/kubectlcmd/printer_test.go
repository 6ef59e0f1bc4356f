package kubectlcmd

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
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
