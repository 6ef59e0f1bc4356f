package diff

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// Comparison lists the fields in which two objects differ.
type Comparison struct {
	before, after kube.Object
	fields        []field
}

// field is one difference. A value is nil if the object does not have the field.
type field struct {
	path          path
	before, after any
	// reordered is true if the field is a list whose items have a different order.
	reordered bool
	// owner is the writer that set the value, if that is known.
	owner fieldOwner
}

// IsEmpty reports whether the objects are equal.
func (c Comparison) IsEmpty() bool { return len(c.fields) == 0 }

// Compare compares two complete objects, such as a live object and the result of a dry run. It ignores the status and
// the metadata that Kubernetes maintains.
func Compare(before, after kube.Object) Comparison {
	w := walker{}
	return Comparison{before: before, after: after, fields: w.walk(before, after)}
}

// CompareWithManifest compares a live object with the fields that a manifest sets. It is an estimate for cases without
// a dry run: it cannot see removed fields, defaults or the effects of admission webhooks.
func CompareWithManifest(live, manifest kube.Object) Comparison {
	w := walker{partial: true, zeroEqualsMissing: true}
	return Comparison{before: live, after: manifest, fields: w.walk(live, withEncodedStringData(manifest))}
}

// HasContent reports whether a live object was deployed from a manifest, apart from metadata and replicas. Without
// kubectl's annotation, it reports whether the object has every field of the manifest.
func HasContent(live, manifest kube.Object) bool {
	if applied := live.LastApplied(); applied != nil {
		return Compare(applied.ComparableContent(), manifest.ComparableContent()).IsEmpty()
	}
	return CompareWithManifest(live, manifest.ComparableContent()).IsEmpty()
}

// IsOtherVersion reports whether a versioned manifest would overwrite different content. live can be nil.
func IsOtherVersion(live, manifest kube.Object) bool {
	return live != nil && manifest.IsVersioned() && !HasContent(live, manifest)
}

// walker finds the differences between two decoded JSON values.
type walker struct {
	// partial is true if the second value is a manifest, so that only the fields that it sets are compared.
	partial bool
	// zeroEqualsMissing is true if a zero value in the manifest matches a missing field. The API server omits most
	// zero values.
	zeroEqualsMissing bool
	// wholeSelectors is true if a selector that the manifest sets must match as a whole, because an added label changes
	// what it selects.
	wholeSelectors bool
	managed        managedFields
	fields         []field
}

// walk returns the differences between two objects. The managed fields of the first provide the keys of lists.
func (w *walker) walk(before, after kube.Object) []field {
	w.managed = parseManagedFields(before)
	w.compareMaps(nil, before, after)
	return slices.DeleteFunc(w.fields, func(f field) bool {
		return f.path.hasPrefix("rules") && HasAggregatedRules(after)
	})
}

func (w *walker) add(p path, before, after any) {
	w.fields = append(w.fields, field{path: slices.Clone(p), before: before, after: after})
}

func (w *walker) compare(p path, before, after any) {
	if isCAPlaceholder(p, after) {
		return
	}
	if omitted, isOmitted := after.(omittedZero); isOmitted {
		if !isZero(before) {
			w.add(p, before, omitted.value)
		}
		return
	}
	beforeMap, beforeIsMap := before.(map[string]any)
	afterMap, afterIsMap := after.(map[string]any)
	beforeList, beforeIsList := before.([]any)
	afterList, afterIsList := after.([]any)
	switch {
	case w.partial && after == nil, w.zeroEqualsMissing && before == nil && isZero(after):
	case w.partial && w.wholeSelectors && beforeIsMap && afterIsMap && isSelector(p):
		beforeMap = maps.Clone(beforeMap)
		if afterMap[argoRolloutsLabel] == nil {
			delete(beforeMap, argoRolloutsLabel)
		}
		w.partial = false
		w.compareMaps(p, beforeMap, afterMap)
		w.partial = true
	case beforeIsMap && afterIsMap, before == nil && len(afterMap) > 0, after == nil && len(beforeMap) > 0:
		w.compareMaps(p, beforeMap, afterMap)
	case (beforeIsList || before == nil) && (afterIsList || after == nil):
		w.compareLists(p, beforeList, afterList)
	case !equalValues(p, before, after):
		w.add(p, before, after)
	}
}

func (w *walker) compareMaps(p path, before, after map[string]any) {
	names := slices.AppendSeq(make([]string, 0, len(after)), maps.Keys(after))
	for name := range before {
		if _, found := after[name]; !found && !w.partial {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	p = append(p, segment{})
	for _, name := range names {
		if p[len(p)-1].name = name; !isIgnored(p) {
			w.compare(p, before[name], after[name])
		}
	}
}

func (w *walker) compareLists(p path, before, after []any) {
	if key := w.managed.listKey(p, before, after); key != "" {
		w.compareByKey(p, key, before, after)
		return
	}
	if slices.ContainsFunc(before, isScalar) || slices.ContainsFunc(after, isScalar) {
		w.compareScalarLists(p, before, after)
		return
	}
	for i := range max(len(before), len(after)) {
		switch item := append(p, segment{name: strconv.Itoa(i), isItem: true}); {
		case i >= len(before):
			w.add(item, nil, after[i])
		case i >= len(after):
			w.add(item, before[i], nil)
		default:
			w.compare(item, before[i], after[i])
		}
	}
}

// compareScalarLists compares lists such as a container's arguments as single values.
func (w *walker) compareScalarLists(p path, before, after []any) {
	if w.partial && p.is("metadata", "finalizers") { // Controllers add their own finalizers to this list.
		before = slices.DeleteFunc(slices.Clone(before), func(item any) bool {
			return !slices.ContainsFunc(after, func(other any) bool { return equalValues(p, item, other) })
		})
	}
	if !slices.EqualFunc(before, after, func(a, b any) bool { return equalValues(p, a, b) }) {
		w.add(p, orNil(before), orNil(after))
	}
}

func orNil(list []any) any {
	if len(list) == 0 {
		return nil
	}
	return list
}

func (w *walker) compareByKey(p path, key string, before, after []any) {
	unmatched, lastIndex, reordered := indexByKey(before, key), -1, false
	for _, item := range after {
		name := keyOf(item, key)
		itemPath := append(p, segment{name: name, isItem: true, mergeKey: key,
			isOnlyItem: len(before) == 1 && len(after) == 1})
		i, found := unmatched[name]
		if !found {
			w.add(itemPath, nil, item)
			continue
		}
		delete(unmatched, name)
		reordered, lastIndex = reordered || i < lastIndex, i
		w.compare(itemPath, before[i], item)
	}
	for _, i := range slices.Sorted(maps.Values(unmatched)) {
		if !w.partial || !w.managed.isMerged(p) {
			w.add(append(p, segment{name: keyOf(before[i], key), isItem: true, mergeKey: key}), before[i], nil)
		}
	}
	if reordered {
		w.fields = append(w.fields, field{path: slices.Clone(p), reordered: true})
	}
}

// isIgnored reports whether a field identifies the object, is provenance, or is maintained by Kubernetes, kubectl or
// the bridge.
func isIgnored(p path) bool {
	switch name := p[len(p)-1].name; {
	case len(p) == 1:
		return name == "status" || name == "apiVersion" || name == "kind"
	case len(p) == 2 && p.hasPrefix("metadata"):
		return name != "labels" && name != "annotations" && name != "finalizers" && name != "ownerReferences"
	case len(p) == 3 && p.hasPrefix("metadata", "annotations"):
		return name == kube.LastAppliedAnnotation || name == kube.ChangeCauseAnnotation ||
			kube.IsStatusAnnotation(name) || kube.IsProvenanceAnnotation(name) ||
			name == substitution.PositionsAnnotation
	}
	return false
}

// HasAggregatedRules reports whether Kubernetes computes the rules of a ClusterRole, and overwrites any others.
func HasAggregatedRules(o kube.Object) bool { return o["aggregationRule"] != nil }

// isCAPlaceholder reports whether a value only reserves the field that a CA injector fills in. "Cg==" is a newline.
func isCAPlaceholder(p path, value any) bool {
	return p.fieldFromEnd(0) == "caBundle" && (value == "Cg==" || value == omittedZero{""})
}

// argoRolloutsLabel is the label that Argo Rollouts adds to the selector of a Service to switch its traffic.
const argoRolloutsLabel = "rollouts-pod-template-hash"

func isSelector(p path) bool {
	return p.is("spec", "selector") || p.fieldFromEnd(0) == "podSelector" || p.fieldFromEnd(0) == "namespaceSelector"
}

func isScalar(value any) bool {
	_, isMap := value.(map[string]any)
	return !isMap
}

func isZero(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return len(value) == 0
	case []any:
		return len(value) == 0
	case json.Number:
		number, err := value.Float64()
		return err == nil && number == 0
	}
	return value == nil || value == "" || value == false
}

// equalValues reports whether two values are equal. It compares numbers and resource quantities by value.
func equalValues(p path, a, b any) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}
	_, aIsNumber := a.(json.Number)
	_, bIsNumber := b.(json.Number)
	isQuantity := p.hasField("requests", "limits", "hard", "capacity", "overhead", "sizeLimit", "averageValue") &&
		!p.hasPrefix("data") && !p.hasPrefix("metadata")
	if !isQuantity && (!aIsNumber || !bIsNumber) {
		return false
	}
	first, firstIsValid := parseQuantity(a)
	second, secondIsValid := parseQuantity(b)
	return firstIsValid && secondIsValid && first.Cmp(second) == 0
}

func parseQuantity(value any) (_ resource.Quantity, ok bool) {
	text := fmt.Sprint(value)
	// Reject long numbers and exponents, because the cost of comparing quantities grows with their magnitude.
	const maxLength, maxExponentLength = 40, 3
	if i := strings.IndexAny(text, "eE"); len(text) > maxLength || i >= 0 && len(text)-i-1 > maxExponentLength {
		return resource.Quantity{}, false
	}
	quantity, err := resource.ParseQuantity(text)
	return quantity, err == nil
}

// withEncodedStringData returns a Secret's manifest with its stringData moved to data, as the API server stores it. It
// returns any other manifest unchanged.
func withEncodedStringData(manifest kube.Object) kube.Object {
	plain := manifest.NestedObject("stringData")
	if plain == nil || !manifest.Ref().HasKind("secret") {
		return manifest
	}
	data := map[string]any{}
	maps.Copy(data, manifest.NestedObject("data"))
	for name := range plain {
		data[name] = base64.StdEncoding.EncodeToString([]byte(plain.StringField(name)))
	}
	return manifest.With(data, "data").With(nil, "stringData")
}
