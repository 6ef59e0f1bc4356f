package convergence

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// verb is the part of the name of Clouddriver's operation that identifies a stage.
type verb string

const (
	deployVerb  verb = "Deploy"
	deleteVerb  verb = "Delete"
	patchVerb   verb = "Patch"
	scaleVerb   verb = "Scale"
	restartVerb verb = "RollingRestart"
)

// repeatedVersions is the number of versions that ordinary releases choose from.
const repeatedVersions = 3

// These constants select the seeds whose containers have no readiness probe. None of those seeds includes outages,
// because a batch waits for its slowest sequence.
const (
	noProbeSeedDivisor   = 4 * outageSeedDivisor
	noProbeSeedRemainder = 4
)

// change is the request of one stage.
type change struct {
	verb        verb
	patchType   string
	description string
	commands    []*command
	// stated has an entry for each resource of the change, with the values that the change sets.
	stated map[kind]fields
	// appendedArgument is the argument that a JSON patch appends to the container.
	appendedArgument string
	// addsToServerSideApply is true for a patch that a sync cannot repeat, because the sync would own its field.
	addsToServerSideApply bool
}

// expected returns the values that a resource must have after one application of the change.
func (c change) expected(k kind, before fields) fields {
	if c.appendedArgument == "" {
		return c.stated[k]
	}
	const path = containerPath + ".args"
	return fields{path: fmt.Sprintf("%s,%q]", strings.TrimSuffix(before[path], "]"), c.appendedArgument)}
}

// generator makes all random choices of a sequence.
type generator struct {
	*rand.Rand
	application

	kinds []kind
	// replicas is the count that most releases state.
	replicas                 int
	valueCount, releaseCount int
}

func newGenerator(seed uint64, name string) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), application: application{name: name}}
	g.serverSide, g.isPaused, g.replicas = g.chance(50), g.chance(50), 1+g.IntN(2)
	g.hasProbe = seed%noProbeSeedDivisor != noProbeSeedRemainder
	others := []kind{configMap, configMap, secret, service, service, widget, webhook, clusterRole}
	g.kinds = []kind{pick(g, others...), pick(g, others...)}
	g.kinds = append(g.kinds, pick(g, []kind{deployment}, []kind{deployment}, []kind{deployment, autoscaler},
		[]kind{pick(g, others...)})...)
	slices.Sort(g.kinds)
	g.kinds = slices.Compact(g.kinds)
	return g
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// uniqueValue returns a value that no manifest and no earlier write has. It is valid base64.
func (g *generator) uniqueValue() string {
	g.valueCount++
	return fmt.Sprintf("x%03d", g.valueCount)
}

// release returns a deploy of some of the sequence's resources. There are few versions, so that content repeats.
func (g *generator) release() change {
	required := pick(g, g.kinds...)
	kinds := slices.DeleteFunc(slices.Clone(g.kinds), func(k kind) bool {
		// An autoscaler usually replaces the replicas of an earlier release.
		return k != required && (g.chance(15) || k == autoscaler && g.releaseCount == 0)
	})
	return g.newDeploy(kinds, func() int { return 1 + g.IntN(repeatedVersions) })
}

// uniqueRelease returns a deploy of a version that no cluster has had. The default is to deploy all resources.
func (g *generator) uniqueRelease(kinds ...kind) change {
	if len(kinds) == 0 {
		kinds = g.kinds
	}
	return g.newDeploy(kinds, func() int { return repeatedVersions + g.releaseCount })
}

func (g *generator) newDeploy(kinds []kind, nextVersion func() int) change {
	c := change{verb: deployVerb, description: "deploy", stated: map[kind]fields{}}
	g.releaseCount++
	for _, k := range kinds {
		v := variant{version: nextVersion(), usesOldAPI: (k == autoscaler || k == widget) && g.chance(50),
			hasOption: slices.Contains([]kind{configMap, service, deployment, widget}, k) && g.chance(50)}
		if k == deployment && (!slices.Contains(kinds, autoscaler) || g.chance(20)) {
			v.replicas = pick(g, g.replicas, g.replicas, g.replicas, 3)
		}
		m := v.render(k, g.application)
		c.description += " " + v.describe(k)
		c.commands, c.stated[k] = append(c.commands, g.applyCommand(m)), flatten(m.decode())
	}
	return c
}

func (g *generator) applyCommand(m manifest) *command {
	arguments := "apply " + textIf(g.serverSide, "--server-side=true --force-conflicts=true") + " -o json -f -"
	return &command{Arguments: strings.Fields(arguments), Stdin: []byte(m)}
}

func (g *generator) newChange(v verb, k kind, stated fields, arguments string) change {
	return change{verb: v, description: arguments, stated: map[kind]fields{k: stated}, commands: []*command{
		{Arguments: strings.Fields(textIf(k.isNamespaced(), "--namespace="+g.name) + " " + arguments)},
	}}
}

func (g *generator) newPatch(k kind, stated fields, patchType, body string) change {
	c := g.newChange(patchVerb, k, stated,
		fmt.Sprintf("patch %s %s --type %s --patch %s", k.argument(), g.name, patchType, body))
	c.patchType = patchType
	return c
}

// include adds a resource to a sequence that has not started.
func (g *generator) include(k kind) {
	g.kinds = slices.Compact(slices.Sorted(slices.Values(append(g.kinds, k))))
}

// asOneCommand returns a deploy that applies all manifests together, after the manifest of an unrelated resource.
func (g *generator) asOneCommand(c change) change {
	all := `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"unrelated","namespace":"` + g.name + `"}}`
	for _, apply := range c.commands {
		all += "\n---\n" + string(apply.GetStdin())
	}
	c.commands = []*command{g.applyCommand(manifest("---\n" + all))}
	c.description += " in one command"
	return c
}

func (g *generator) deletion(k kind) change {
	return g.newChange(deleteVerb, k, fields{}, "delete "+k.argument()+" "+g.name+" --ignore-not-found=true")
}

func (g *generator) restart() change {
	return g.newChange(restartVerb, deployment, fields{}, "rollout restart deployment/"+g.name)
}

func (g *generator) scale() change {
	replicas := fmt.Sprint(1 + g.IntN(3))
	return g.newChange(scaleVerb, deployment, fields{replicasPath: replicas},
		"scale deployment/"+g.name+" --replicas="+replicas)
}

// update returns a patch, scale or restart of an existing resource.
func (g *generator) update(k kind) change {
	value, replicas := g.uniqueValue(), fmt.Sprint(1+g.IntN(3))
	label := g.newPatch(k, fields{".metadata.labels.tier": value}, "merge", labelPatch("tier", `"`+value+`"`))
	if g.chance(25) {
		return g.addition(k)
	}
	if k != deployment {
		return label
	}
	appendArgument := g.newPatch(k, fields{}, "json",
		`[{"op":"add","path":"/spec/template/spec/containers/0/args/-","value":"`+value+`"}]`)
	appendArgument.appendedArgument = value
	if !g.isPaused && g.chance(50) {
		return g.restart()
	}
	return pick(g, label, appendArgument, appendArgument, g.scale(), g.scale(),
		g.newPatch(k, fields{containerPath + ".image": value}, "strategic", containerPatch(`"image":"`+value+`"`)),
		g.newPatch(k, fields{replicasPath: replicas}, "json",
			`[{"op":"replace","path":"/spec/replicas","value":`+replicas+`}]`))
}

// addition returns a patch of a field that no manifest states, so that later deploys keep it.
func (g *generator) addition(k kind) change {
	value := g.uniqueValue()
	c := g.newPatch(k, fields{addedLabelPath: value}, "merge", labelPatch("added", `"`+value+`"`))
	if k == deployment {
		c = g.newPatch(k, fields{addedVariablePath + ".name": "ADDED", addedVariablePath + ".value": value},
			"strategic", containerPatch(`"env":[{"name":"ADDED","value":"`+value+`"}]`))
	}
	c.addsToServerSideApply = g.serverSide
	return c
}

// namespaceDeletion returns a delete of the sequence's namespace, and so of the resources in it.
func (g *generator) namespaceDeletion() change {
	c := g.deletion(namespace)
	for _, k := range g.kinds {
		if k.isNamespaced() {
			c.stated[k] = fields{}
		}
	}
	return c
}

// invalidChange returns a change that every API server rejects.
func (g *generator) invalidChange() change {
	if g.chance(60) {
		return g.newPatch(pick(g, g.kinds...), nil, "json", `[{"op":"remove","path":"/no/such/path"}]`)
	}
	c := g.release()
	c.description += " and an invalid manifest"
	c.commands = append(c.commands, g.applyCommand(manifest(`{"apiVersion":"v1","kind":"ConfigMap",`+
		`"metadata":{"name":"invalid","namespace":"`+g.name+`"},"data":{"invalid key":"a"}}`)))
	return c
}

func labelPatch(key, value string) string {
	return `{"metadata":{"labels":{"` + key + `":` + value + `}}}`
}

func containerPatch(field string) string {
	return `{"spec":{"template":{"spec":{"containers":[{"name":"app",` + field + `}]}}}}`
}
