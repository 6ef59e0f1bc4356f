package convergence

import (
	"slices"
)

// autoscaledReplicas is a count that only the simulated autoscaler writes.
const autoscaledReplicas = "4"

// editManager is the field manager of manual edits.
const editManager = "kubectl-edit"

// location is a resource in one cluster.
type location struct {
	cluster int
	kind    kind
}

// outsideWrite is a patch that does not go through Fairlead.
type outsideWrite struct {
	kind           kind
	manager, patch string
	subresources   []string
}

// routineWrites returns writes that are neither drift nor conflicts.
func routineWrites(g *generator, state clusterState) []outsideWrite {
	value := `"` + g.uniqueValue() + `"`
	annotation := func(key string) string { return `{"metadata":{"annotations":{"` + key + `":` + value + `}}}` }
	podAnnotation := func(key string) string { return `{"spec":{"template":` + annotation(key) + `}}` }
	writes := []outsideWrite{
		{kind: pick(g, g.kinds...), manager: "kubectl-annotate", patch: annotation("example.com/note")},
		{kind: deployment, manager: "kubectl-rollout", patch: podAnnotation("kubectl.kubernetes.io/restartedAt")},
		{kind: deployment, manager: "reloader", patch: pick(g,
			podAnnotation("reloader.stakater.com/last-reloaded-from"),
			containerPatch(`"env":[{"name":"STAKATER_CONFIG_HASH","value":`+value+`}]`))},
		{kind: widget, manager: "widget-controller", patch: `{"spec":{"assigned":` + value + `}}`},
		{kind: webhook, manager: "ca-injector",
			patch: `{"webhooks":[{"name":"check.example.com","clientConfig":{"caBundle":` + value + `}}]}`},
	}
	if state[autoscaler] != nil {
		scale := outsideWrite{kind: deployment, manager: "kube-controller-manager", subresources: []string{"scale"},
			patch: `{"spec":{"replicas":` + autoscaledReplicas + `}}`}
		writes = append(writes, scale, scale, scale)
	}
	return writes
}

// manualEdits returns writes that change or delete what a manifest states.
func manualEdits(g *generator) (writes []outsideWrite) {
	text := g.uniqueValue()
	value := pick(g, `"`+text+`"`, `"`+text+`"`, "null")
	add := func(k kind, patch string) {
		writes = append(writes, outsideWrite{kind: k, manager: editManager, patch: patch})
	}
	add(pick(g, g.kinds...), labelPatch("tier", value))
	add(configMap, `{"data":{"`+pick(g, "version", "version", "fixed")+`":`+value+`}}`)
	add(secret, `{"data":{"version":`+value+`}}`)
	add(service, pick(g, `{"spec":{"selector":{"version":"`+text+`"}}}`,
		`{"spec":{"ports":[{"name":"http","port":80},{"name":"https","port":443}]}}`))
	add(deployment, containerPatch(`"image":"`+text+`"`))
	add(deployment, pick(g, `{"spec":{"replicas":5}}`, containerPatch(`"resources":{"requests":{"cpu":"1"}}`)))
	add(autoscaler, pick(g, `{"spec":{"maxReplicas":20}}`, `{"spec":{"metrics":`+cpuMetrics("50")+`}}`))
	add(widget, `{"spec":{"version":`+value+`}}`)
	add(webhook, `{"webhooks":[{"name":"check.example.com","clientConfig":{"service":{"path":"/`+text+`"}}}]}`)
	return writes
}

// writeOutside makes one of the writes whose resource exists in cluster n.
func writeOutside(s *sequence, n int, writes []outsideWrite) {
	writes = slices.DeleteFunc(writes, func(w outsideWrite) bool { return s.live[n][w.kind] == nil })
	if len(writes) == 0 {
		return
	}
	w := pick(s.random, writes...)
	s.logStep("%s patches %s in %s: %s", w.manager, w.kind, s.lane.accounts[n], w.patch)
	s.clusters.patch(n, w)
	if w.manager == editManager {
		s.edited = append(s.edited, location{n, w.kind})
	}
	s.refresh()
}

func writeRoutinely(s *sequence, n int) { writeOutside(s, n, routineWrites(s.random, s.live[n])) }

func routineStep(s *sequence) { writeRoutinely(s, pick(s.random, s.members...)) }

func editStep(s *sequence) {
	n, k := pick(s.random, s.members...), pick(s.random, s.random.kinds...)
	if s.random.chance(75) || s.live[n][k] == nil {
		writeOutside(s, n, manualEdits(s.random))
		return
	}
	deleteDirectly(s, n, k)
}

func deleteDirectly(s *sequence, n int, k kind) {
	s.logStep("delete %s in %s directly", k, s.lane.accounts[n])
	s.clusters.delete(n, k)
	s.refresh()
}

// createExistingResources creates some resources that predate all rollouts.
func createExistingResources(s *sequence) {
	for n := range clusterCount {
		for _, k := range s.random.kinds {
			if v := (variant{version: s.random.IntN(2)}); s.random.chance(15) {
				s.logStep("create %s in %s directly", v.describe(k), s.lane.accounts[n])
				s.clusters.create(n, k, v.render(k, s.random.application))
			}
		}
	}
	s.refresh()
}
