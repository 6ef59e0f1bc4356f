package execute

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestListTables_ReturnsServerColumnsWithoutAnnotations(t *testing.T) {
	env := newTestEnv(t)
	env.mustKubectl(env.agentNS, configMapWithKeys("", "a", "b"), "apply", "-f", "-")
	for _, s := range []step{get("cm", "cm"), list("svc,cm", "", ""), listAllNamespaces("cm", ""),
		getByNames(nil, "cm/none", "cm/cm")} {
		op := s.op(env.agentNS)
		want := env.run(op)
		switch o := op.GetOperation().(type) {
		case *linkv1.Operation_Get:
			o.Get.Table = true
		case *linkv1.Operation_List:
			o.List.Table = true
		}
		got := env.run(op)
		if !strings.Contains(got.stdout, `"cells":["cm",2,`) || !strings.Contains(got.stdout, `"kind":"ConfigMap"`) ||
			strings.Contains(got.stdout, "last-applied") || got.exitCode != want.exitCode || got.stderr != want.stderr {
			t.Errorf("%v: got %+v, want a table and the error %q", op, got, want.stderr)
		}
	}
}
