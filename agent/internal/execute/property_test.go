package execute

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// The property test runs random histories of one resource twice on a real API server: Spinnaker's commands go through
// kubectl in one namespace, and through the executor in another. Other tools write the same in both.
//
// A kubectl process costs more than its requests, so the histories of a batch advance together, and share one process
// for all commands with the same arguments. A history still depends only on its seed.

const (
	historyLength       = 8
	maxHistoriesInBatch = 500
	// paddingAnnotation makes a manifest oversized, because the last-applied annotation would repeat it.
	paddingAnnotation = "example.com/padding"
	// otherLabel is the one field that another tool writes in a history with oversized manifests.
	otherLabel = "other"
)

// A write is one step of a history.
type write struct {
	// arguments are those of kubectl, without the resource's name.
	arguments []string
	manifest  map[string]any
	// isByOtherTool makes kubectl run the write in both namespaces.
	isByOtherTool bool
	// isPadded makes the executor's copy of the manifest oversized.
	isPadded bool
}

type history struct {
	seed   uint64
	kind   resourceKind
	name   string
	writes []write
	// hasOversized histories compare the executor with a kubectl that has no limit on the size of a manifest.
	hasOversized bool
	hasFailed    bool
}

func newHistory(historySeed uint64) *history {
	random := rand.New(rand.NewPCG(historySeed, 0))
	h := &history{seed: historySeed, name: fmt.Sprintf("h%d", historySeed), hasOversized: historySeed%10 == 0}
	kinds := resourceKinds(!h.hasOversized)
	h.kind = kinds[oneOf(0, 0, 0, 1, 1, 2, 2, 3, 4)(random).(int)] // Kinds with more lists get more histories.

	for i := range historyLength {
		switch {
		case h.hasOversized:
			h.writes = append(h.writes, h.newWriteNearSizeLimit(random))
		case i == 0 || random.IntN(4) > 0:
			h.writes = append(h.writes, h.newApply(random))
		default:
			h.writes = append(h.writes, h.newEdit(random))
		}
	}
	return h
}

func clouddriverAnnotations() shape {
	return shape{"artifact.spinnaker.io/type": "kubernetes", "moniker.spinnaker.io/application": "web",
		"example.com/note": optional("1", "2")}
}

func (h *history) newApply(random *rand.Rand) write {
	if random.IntN(3) > 0 {
		flags := oneOf("", "", "", "--server-side=true", "--server-side=true --force-conflicts=true")(random)
		return write{
			arguments: strings.Fields("apply " + flags.(string)),
			manifest:  h.kind.manifest(random, h.name, clouddriverAnnotations()),
		}
	}

	flags := oneOf(
		"--server-side=true --force-conflicts=true --field-manager=helm",
		"--server-side=true --force-conflicts=true --field-manager=helm",
		"--server-side=true --force-conflicts=true",
		"--field-manager=argocd",
	)(random)
	// A tool can set Spinnaker's annotations, so that Spinnaker shows its resources.
	annotations := optional(clouddriverAnnotations(),
		shape{"moniker.spinnaker.io/application": "web", "example.com/scheme": "internal"})
	return write{
		arguments:     strings.Fields("apply " + flags.(string)),
		manifest:      h.kind.manifest(random, h.name, annotations),
		isByOtherTool: true,
	}
}

// newEdit returns a patch or a scale.
func (h *history) newEdit(random *rand.Rand) write {
	isByOtherTool := random.IntN(2) == 0
	if h.kind.isScalable && random.IntN(2) == 0 {
		return write{arguments: []string{"scale", h.kind.plural, "--replicas=7"}, isByOtherTool: isByOtherTool}
	}

	patches := slices.Concat(h.kind.patches, h.kind.patches, metadataPatches)
	patch := patches[random.IntN(len(patches))]
	arguments := []string{"patch", h.kind.plural, "--type", patch[0], "--patch", patch[1]}
	if isByOtherTool {
		arguments = append(arguments, "--field-manager=operator")
	}
	return write{arguments: arguments, isByOtherTool: isByOtherTool}
}

func (h *history) newWriteNearSizeLimit(random *rand.Rand) write {
	if len(h.writes) > 0 && random.IntN(5) == 0 {
		label := `{"metadata":{"labels":{"` + otherLabel + `":"1"}}}`
		arguments := []string{"patch", h.kind.plural, "--type", "merge", "--patch", label}
		return write{arguments: arguments, isByOtherTool: true}
	}

	manifest := h.kind.manifest(random, h.name, clouddriverAnnotations())
	// The API server rejects a server-side apply that removes the last field of a custom resource's object.
	if spec, hasSpec := manifest["spec"].(map[string]any); hasSpec && len(spec) == 0 {
		spec["replicas"] = 0
	}
	return write{arguments: []string{"apply"}, manifest: manifest, isPadded: random.IntN(2) == 0}
}

// operation returns the operation that the bridge sends for a write of Spinnaker.
func (h *history) operation(w write, namespace string) *linkv1.Operation {
	switch w.arguments[0] {
	case "scale":
		return scaleTo(h.kind.plural, h.name, 7).op(namespace)
	case "patch":
		return patch(h.kind.plural, h.name, w.arguments[3], w.arguments[5], false).op(namespace)
	}

	text := mustEncode(w.manifest)
	if w.isPadded {
		padding := strconv.Quote(paddingAnnotation) + ":" + strconv.Quote(strings.Repeat("x", maxAnnotationBytes/2))
		text = strings.Replace(text, `"annotations":{`, `"annotations":{`+padding+",", 1)
	}
	return apply(text, w.arguments[1:]...).op(namespace)
}

func (h *history) fail(t *testing.T, round int, problem string) {
	t.Helper()
	h.hasFailed = true

	var steps strings.Builder
	for i, w := range h.writes[:round+1] {
		fmt.Fprintf(&steps, "%d: by another tool: %t, padded: %t, %s %s\n",
			i+1, w.isByOtherTool, w.isPadded, w.arguments, mustEncode(w.manifest))
	}
	t.Errorf("%s: %s\n%s", seed.Only(h.seed), problem, &steps)
}

// TestHistories_MatchKubectl is not parallel, because it adds an API to the cluster.
func TestHistories_MatchKubectl(t *testing.T) {
	seeds := seed.Consecutive(t, 100)
	setup := newTestEnv(t)
	setup.mustKubectl("", gadgetCRD, "apply", "-f", "-")
	setup.awaitServed("gadgets")

	results := map[string]int{}
	for batch := range slices.Chunk(seeds, maxHistoriesInBatch) {
		t.Run(fmt.Sprintf("seeds from %d", batch[0]), func(t *testing.T) {
			env := newTestEnv(t)
			var histories []*history
			for _, historySeed := range batch {
				histories = append(histories, newHistory(historySeed))
			}

			for round := range historyLength {
				env.runRound(histories, round, results)
				env.compareResources(histories, round)
				histories = slices.DeleteFunc(histories, func(h *history) bool { return h.hasFailed })
			}
		})
	}

	t.Logf("Spinnaker's commands in %d histories: %v", len(seeds), results)
	if len(seeds) > 1 && results["apply failed"] > results["apply succeeded"]/2 {
		t.Errorf("too many applies failed on both sides, so the histories compare little: %v", results)
	}
}

// runRound runs one write of each history, and counts the results of Spinnaker's commands.
func (env *testEnv) runRound(histories []*history, round int, results map[string]int) {
	byCommand := map[string][]*history{}
	for _, h := range histories {
		command := fmt.Sprint(h.writes[round].arguments, h.writes[round].isByOtherTool)
		byCommand[command] = append(byCommand[command], h)
	}

	for _, sharing := range byCommand {
		succeeded := env.writeWithKubectl(env.kubectlNS, sharing, round)
		if sharing[0].writes[round].isByOtherTool {
			env.writeWithKubectl(env.agentNS, sharing, round)
			continue
		}

		for _, h := range sharing {
			w := h.writes[round]
			got := env.run(h.operation(w, env.agentNS))
			if hasSucceeded := got.exitCode == 0; hasSucceeded != succeeded[h.name] {
				h.fail(env.t, round, fmt.Sprintf("kubectl succeeded: %t, but the executor: %t: %.2000s",
					succeeded[h.name], hasSucceeded, got.stderr))
			}
			results[w.arguments[0]+map[bool]string{true: " succeeded", false: " failed"}[succeeded[h.name]]]++
		}
	}
}

// writeWithKubectl runs writes that have the same arguments. It returns the names for which kubectl succeeded.
func (env *testEnv) writeWithKubectl(namespace string, histories []*history, round int) map[string]bool {
	arguments := append(slices.Clone(histories[0].writes[round].arguments), "--output=name")
	var stdin strings.Builder
	for _, h := range histories {
		if manifest := h.writes[round].manifest; manifest != nil {
			stdin.WriteString(mustEncode(manifest))
		} else {
			arguments = append(arguments, h.name)
		}
	}
	if stdin.Len() > 0 {
		arguments = append(arguments, "--filename=-")
	}

	succeeded := map[string]bool{}
	for name := range strings.FieldsSeq(env.kubectl(namespace, stdin.String(), arguments...).stdout) {
		succeeded[path.Base(name)] = true
	}
	return succeeded
}

func (env *testEnv) compareResources(histories []*history, round int) {
	kubectlResources, agentResources := env.listByName(env.kubectlNS), env.listByName(env.agentNS)
	for _, h := range histories {
		if h.hasFailed {
			continue
		}
		want, got := kubectlResources[h.name], agentResources[h.name]
		if h.hasOversized {
			removeTracesOfApplyMode(want, got)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			h.fail(env.t, round, "the resources differ (- kubectl, + executor):\n"+diff)
		}
	}
}

// listByName returns the resources of all histories, without the fields that differ between any two resources.
func (env *testEnv) listByName(namespace string) map[string]map[string]any {
	resources := map[string]map[string]any{}
	for _, kind := range resourceKinds(false) {
		prefix := "/apis"
		if kind.apiVersion == "v1" {
			prefix = "/api"
		}
		request := env.admin.RESTClient().Get().AbsPath(prefix, kind.apiVersion, "namespaces", namespace, kind.plural)
		content, err := request.DoRaw(env.t.Context())
		must.NoError(env.t, err)

		var list unstructured.UnstructuredList
		must.NoError(env.t, list.UnmarshalJSON([]byte(strings.ReplaceAll(string(content), namespace, "NAMESPACE"))))
		for _, item := range list.Items {
			resources[item.GetName()] = comparableFields(&item)
		}
	}
	return resources
}

// comparableFields keeps the generation, which counts the rollouts, and the owner of each field.
func comparableFields(resource *unstructured.Unstructured) map[string]any {
	owners := map[string]any{}
	for _, entry := range resource.GetManagedFields() {
		if entry.Subresource != "status" {
			owners[fmt.Sprint(entry.Manager, " ", entry.Operation, " ", entry.Subresource)] = entry.FieldsV1.String()
		}
	}

	resource.SetManagedFields(nil)
	object := maskVolatileFields(resource.Object).(map[string]any)
	object["owners"] = owners
	return object
}

// removeTracesOfApplyMode removes the intended differences of a resource that has had an oversized manifest.
func removeTracesOfApplyMode(want, got map[string]any) {
	// If a manifest drops all labels, only client-side apply also removes those of other tools.
	if _, isKept, _ := unstructured.NestedString(want, "metadata", "labels", otherLabel); !isKept {
		unstructured.RemoveNestedField(got, "metadata", "labels", otherLabel)
	}

	for _, object := range []map[string]any{want, got} {
		delete(object, "owners")
		unstructured.RemoveNestedField(object, "metadata", "generation")
		for _, name := range []string{paddingAnnotation, link.OversizedAnnotation, corev1.LastAppliedConfigAnnotation} {
			unstructured.RemoveNestedField(object, "metadata", "annotations", name)
		}
		removeEmptyObjects(object)

		// Only server-side apply changes the order of a set whose items stay the same.
		resource := unstructured.Unstructured{Object: object}
		resource.SetFinalizers(slices.Sorted(slices.Values(resource.GetFinalizers())))
	}
}

func removeEmptyObjects(object map[string]any) {
	maps.DeleteFunc(object, func(_ string, value any) bool {
		child, isObject := value.(map[string]any)
		if isObject {
			removeEmptyObjects(child)
		}
		return isObject && len(child) == 0
	})
}
