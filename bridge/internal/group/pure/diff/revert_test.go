package diff

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

func TestRevert_MergesThreeVersions(t *testing.T) {
	const routes = `{apiVersion: example.com/v1, kind: Router, spec: {routes: [%s]}, metadata: {managedFields: [` +
		`{manager: editor, fieldsV1: {"f:spec": {"f:routes": {'k:{"host":"a"}': {"f:weight": {}}}}}}]}}`
	const hooks = `{apiVersion: v1, kind: Hooks, webhooks: [%s]}`
	for name, c := range map[string]struct{ format, before, after, live, want, conflicts string }{
		"a reloader's variable": {format: deployment("%s"), before: "image: a", after: "image: b",
			live: "image: b, env: [{name: STAKATER_A}]", want: "image: a, env: [{name: STAKATER_A}]"},
		"order": {format: deployment("env: [%s]"), before: "{name: A}, {name: B}", after: "{name: B}, {name: C}",
			live: "{name: P}, {name: B}, {name: C}, {name: Q}", want: "{name: P}, {name: A}, {name: B}, {name: Q}"},
		"one port for two protocols": {format: deployment("ports: [%s]"), before: "{containerPort: 53}",
			after: "{containerPort: 53}, {containerPort: 53, protocol: UDP}",
			live:  "{containerPort: 53, name: dns}, {containerPort: 53, protocol: UDP}",
			want:  "{containerPort: 53, name: dns}"},
		"a filled-in new item": {format: hooks, before: "{name: a}", after: "{name: a}, {name: b}",
			live: "{name: a, caBundle: x}, {name: b, caBundle: x}", want: "{name: a, caBundle: x}"},
		"a key from the schema": {format: routes, before: "{host: a, weight: 1}", after: "{host: a, weight: 2}",
			live: "{host: b}, {host: a, weight: 2}", want: "{host: b}, {host: a, weight: 1}"},
		"a third value": {format: routes, before: "{host: a, weight: 1}", after: "{host: a, weight: 2}",
			live: "{host: a, weight: 3}", want: "{host: a, weight: 3}", conflicts: "routes[a].weight by editor"},
		"an atomic list": {format: deployment("args: [%s]"), before: "a", after: "b", live: "b, c", want: "b, c",
			conflicts: "args"},
	} {
		t.Run(name, func(t *testing.T) {
			object := func(text string) kube.Object { return decode(t, fmt.Sprintf(c.format, text)) }
			got, conflicts := Revert(object(c.after), object(c.before), object(c.after), object(c.live))
			if toJSON(got) != toJSON(object(c.want)) || conflicts.Summary() != c.conflicts {
				t.Errorf("got %s with the conflicts %q", toJSON(got), conflicts.Summary())
			}
		})
	}
}
