package substitution

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// MaxRenderedBytes limits the total size of the distinct substituted manifests that one request keeps in memory.
const MaxRenderedBytes = 64 << 20

// ErrTooLarge means that the substituted manifests exceed MaxRenderedBytes.
var ErrTooLarge = fmt.Errorf("the substituted manifests of all members exceed %d MiB; "+
	"move the placeholders to a smaller manifest", MaxRenderedBytes>>20)

// Template is a plan with placeholders. It is safe for concurrent use.
type Template struct {
	source *plan.Plan
	// documents has an entry for each step of source. The entry is nil if the step has no placeholders.
	documents  []*document
	references []string
	writeSet   map[string]string

	mu sync.Mutex
	// plans holds the rendered plans by digest, so that members with the same values share a plan.
	plans         map[string]*plan.Plan
	renderedBytes int
}

// Parse finds the placeholders in a plan for the group with the given spec. It returns nil if there are none, and an
// error if a placeholder is invalid for every member.
func Parse(p *plan.Plan, spec *groupspec.Spec) (*Template, error) {
	for _, command := range p.Commands {
		if err := validateSelector(command); err != nil {
			return nil, err
		}
	}
	t := &Template{source: p, writeSet: maps.Clone(p.WriteSet), plans: map[string]*plan.Plan{}}
	for _, step := range p.AllSteps() {
		d, err := parseStep(step)
		if err != nil {
			return nil, err
		}
		if t.documents = append(t.documents, d); d != nil {
			t.addReferences(d, spec)
		}
	}
	if !slices.ContainsFunc(t.documents, func(d *document) bool { return d != nil }) {
		return nil, nil
	}
	slices.Sort(t.references)
	t.references = slices.Compact(t.references)
	return t, nil
}

// parseStep returns the manifest or patch of a step, or nil if the step has no placeholders.
func parseStep(step plan.Step) (*document, error) {
	target := step.Ref.Kind + "/" + step.Ref.Namespace + "/" + step.Ref.Name + "/" +
		step.Op.GetDelete().GetLabelSelector()
	if markerPattern.MatchString(target) {
		return nil, fmt.Errorf("%s: a placeholder is not allowed in the kind, name, namespace or selector of a resource, "+
			"because a resource has the same identity in all members", step.Ref)
	}
	d := &document{ref: step.Ref, root: map[string]any(step.Manifest), mayQuote: !step.MayTouchSecret}
	if patch := step.Op.GetPatch(); patch != nil {
		d.isSecret = step.MayTouchSecret // A patch has no manifest that states its kind.
		content, err := safeyaml.ToJSON(patch.GetPatch())
		if errors.Is(err, safeyaml.ErrBusy) {
			return nil, err
		}
		decoder := json.NewDecoder(bytes.NewReader(content))
		decoder.UseNumber()
		if d.root, d.isJSONPatch = nil, patch.GetType() == "json"; err == nil {
			err = decoder.Decode(&d.root)
		}
		// Leave an invalid patch without placeholders to the dry run, which reports kubectl's own error.
		if err != nil && HasPlaceholder(patch.GetPatch()) {
			return nil, d.errorAt(nil, errors.New("the patch is not valid JSON or YAML; put quotes around its placeholders"))
		}
	}
	if err := d.parse(); err != nil || len(d.sites) == 0 {
		return nil, err
	}
	return d, nil
}

// validateSelector returns an error if a command's label selector depends on a placeholder. The selector chooses the
// manifests before the substitution, so it would silently omit some.
func validateSelector(command *linkv1.Operation) error {
	selector := command.GetApply().GetLabelSelector() + command.GetCreate().GetLabelSelector()
	if selector == "" {
		return nil
	}
	if markerPattern.MatchString(selector) {
		return errors.New("a placeholder is not allowed in a label selector")
	}
	// plan.New has already validated the selector and the manifests.
	requirements, _ := labels.ParseToRequirements(selector)
	manifests, err := kube.DecodeManifests(kube.Manifests(command))
	if errors.Is(err, safeyaml.ErrBusy) {
		return err
	}
	for _, manifest := range manifests {
		for _, r := range requirements {
			if markerPattern.MatchString(manifest.Labels()[r.Key()]) {
				return fmt.Errorf("%s: a placeholder is not allowed in label %q, because the label selector uses that label",
					manifest.Ref(), r.Key())
			}
		}
	}
	return nil
}

// addReferences records the references of a document, and adds their definitions to the digest of its object. All
// members then have the same digest, and two rollouts agree on it if they have the same template and the same values.
func (t *Template) addReferences(d *document, spec *groupspec.Spec) {
	definitions := map[string][]any{}
	for _, s := range d.sites {
		for _, part := range s.segments {
			if part.reference == "" {
				continue
			}
			t.references = append(t.references, part.reference)
			if name, isValue := strings.CutPrefix(part.reference, valuePrefix); isValue && definitions[name] == nil {
				definitions[name] = definitionOf(spec, name)
			}
		}
	}
	// A versioned object has a second key with the same digest.
	for key, digest := range t.source.WriteSet {
		if digest != "" && digest == t.source.WriteSet[d.ref.Key()] {
			t.writeSet[key] = hashJSON(digest, definitions)
		}
	}
}

// definitionOf returns all settings that determine a value.
func definitionOf(spec *groupspec.Spec, name string) []any {
	definition := []any{spec.Values[name]}
	for _, o := range spec.Overrides {
		if value, found := o.Values[name]; found {
			definition = append(definition, o.Accounts, o.Labels, value)
		}
	}
	return definition
}

func hashJSON(values ...any) string {
	content, _ := json.Marshal(values) // The values are plain data, which Marshal always accepts.
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:16])
}

// References returns the sorted references of the template's placeholders, such as "values.replicas".
func (t *Template) References() []string { return t.references }

// RenderedBytes returns the total size of the manifests and patches that Render has produced.
func (t *Template) RenderedBytes() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.renderedBytes
}

// Render returns the plan of one member. An error names the resource, the field and the placeholder, but not the
// member.
func (t *Template) Render(lookup Lookup) (*plan.Plan, error) {
	values := make([]Value, len(t.references))
	for i, reference := range t.references {
		// A missing value has no type, so no rendered plan has its digest. renderStep reports the error.
		values[i], _ = lookup(reference)
	}
	digest := hashJSON(t.source.Digest, values)
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, found := t.plans[digest]; found {
		return p, nil
	}
	steps, n := t.source.AllSteps(), len(t.source.Steps)
	p := &plan.Plan{
		Commands: t.source.Commands, Steps: steps[:n:n], Verifications: steps[n:], Digest: digest,
		WriteSet: t.writeSet, Template: t.source,
	}
	size := 0
	for i, d := range t.documents {
		if d == nil {
			continue
		}
		if err := renderStep(&steps[i], d, lookup); err != nil {
			return nil, err
		}
		size += proto.Size(steps[i].Op)
		if t.renderedBytes+size > MaxRenderedBytes {
			return nil, ErrTooLarge
		}
	}
	t.plans[digest], t.renderedBytes = p, t.renderedBytes+size
	return p, nil
}

// renderStep replaces the manifest or patch of a step with the rendered document.
func renderStep(step *plan.Step, d *document, lookup Lookup) error {
	root, positions, err := d.render(lookup)
	if err != nil {
		return err
	}
	if step.Manifest == nil {
		step.Op = proto.CloneOf(step.Op)
		step.Op.GetPatch().Patch, err = json.Marshal(root)
		return err
	}
	if step.Manifest.IsVersioned() {
		root = withPositions(root, positions)
	}
	step.Manifest, _ = root.(map[string]any) // The root of a manifest is an object.
	step.Op, err = plan.WithManifest(step.Op, step.Manifest)
	return err
}

// WithValuesOf returns the template's first manifest with the values that another manifest has in place of the
// placeholders. Comparing the result with that manifest shows whether the two differ only in their values. It returns
// nil if no values could have produced the manifest's strings.
func (t *Template) WithValuesOf(manifest kube.Object) kube.Object {
	d := t.documents[0]
	if d == nil {
		return nil
	}
	root := d.root
	for _, s := range d.sites {
		element := s.location.get(map[string]any(manifest))
		if text, isString := element.(string); !(s.isTyped() && isScalar(element) || isString && s.matches(text)) {
			return nil
		}
		root = s.location.with(root, element)
	}
	if positions := manifest.Annotation(PositionsAnnotation); positions != "" {
		root = positionsPath.with(root, positions)
	}
	result, _ := root.(map[string]any) // The root of a manifest is an object.
	return result
}
