package redact

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file finds the Secret values in a request.

// maxFieldProblems limits the fields that one message names.
const maxFieldProblems = 5

// maxEmbeddedBytes limits all manifests in the strings of a request. Each one can have aliases and further manifests.
const maxEmbeddedBytes = 4 << 20

var secretKeyPattern = regexp.MustCompile(`^[\w.-]{1,253}$`)

// secretRequest describes the Secrets in the manifests or the patch of an operation.
type secretRequest struct {
	// values has all Secret values, in each form in which a message is likely to quote them. It is sorted.
	values []string
	// isStored is the set of values.
	isStored map[string]bool
	// phrases are the texts that must stay intact in a message, because callers classify errors by them.
	phrases []string
	// problems describes the malformed values, by path only.
	problems []string
	// embeddedBytes is the expanded size of the manifests that were found in strings.
	embeddedBytes int
	// manifestLines and manifestBytes measure the values that NewValueFilter has found.
	manifestLines, manifestBytes int
	// scannedBytes measures the values that were read, and storedBytes their forms in values.
	scannedBytes, storedBytes int
	// isIncomplete is true if a limit has stopped the search, so that values may be missing.
	isIncomplete bool
}

// fixedPhrases returns the phrases that do not depend on the request.
func fixedPhrases() []string {
	return []string{
		"does not support dry run", "this agent does not support the operation", "denied the request", `" not found`,
	}
}

// inspectRequest finds the Secret values in op, and calls use with them. use must not wait or do I/O.
func inspectRequest(op *linkv1.Operation, use func(*secretRequest)) {
	if inner := op.GetRehearsal().GetOperation(); inner != nil {
		op = inner
	}
	r := &secretRequest{phrases: fixedPhrases(), isStored: map[string]bool{}}
	if release, isAcquired := acquireSlot(proto.Size(op)); isAcquired {
		defer release()
		r.addOperation(op)
	} else {
		r.giveUp()
	}
	use(r)
}

func (r *secretRequest) addOperation(op *linkv1.Operation) {
	r.addName(op.GetApply().GetNamespace() + op.GetCreate().GetNamespace() + op.GetReplace().GetNamespace() +
		op.GetPatch().GetNamespace())
	r.addName(op.GetPatch().GetName())
	patches, _ := r.decodeDocuments(op.GetPatch().GetPatch())
	for _, patch := range patches {
		if mayNameSecret(op.GetPatch().GetKind()) {
			r.addPatch(patch)
		}
		r.addEmbeddedSecrets(patch)
	}
	documents, _ := r.decodeDocuments(slices.Concat(op.GetApply().GetManifests(), op.GetCreate().GetManifests(),
		op.GetReplace().GetManifests()))
	for _, document := range documents {
		r.addManifest(document, len(documents) > 1)
		r.addEmbeddedSecrets(document)
	}
	slices.Sort(r.values)
}

// decodeDocuments returns the YAML or JSON documents that precede the first syntax error, and their size as JSON.
// Numbers keep their text.
func (r *secretRequest) decodeDocuments(text []byte) (documents []any, size int) {
	if len(text) == 0 || r.isIncomplete {
		return nil, 0
	}
	//nolint:forbidigo // the callback only computes
	err := safeyaml.VisitManifests(text, func(content []byte) error {
		decoder := json.NewDecoder(bytes.NewReader(content))
		decoder.UseNumber()
		var document any
		if err := decoder.Decode(&document); err != nil {
			return err
		}
		documents = append(documents, document)
		size += len(content)
		return nil
	})
	if safeyaml.IsRejection(err) {
		r.giveUp()
	}
	return documents, size
}

func (r *secretRequest) addName(name any) {
	text, _ := name.(string)
	if text == "" || len(text) > maxNameBytes || len(r.phrases) >= maxNames {
		return
	}
	if phrase := strconv.Quote(text); !slices.Contains(r.phrases, phrase) {
		r.phrases = append(r.phrases, phrase)
	}
}

// addManifest adds a manifest or the items of a list. If hasSiblings is true, problems also name their Secret.
func (r *secretRequest) addManifest(manifest any, hasSiblings bool) {
	fields, _ := manifest.(map[string]any)
	metadata, _ := fields["metadata"].(map[string]any)
	r.addName(metadata["name"])
	r.addName(metadata["namespace"])
	items, _ := fields["items"].([]any)
	for _, item := range items {
		r.addManifest(item, hasSiblings || len(items) > 1)
	}
	if kind, _ := fields["kind"].(string); mayNameSecret(kind) {
		suffix := ""
		if name, _ := metadata["name"].(string); hasSiblings {
			suffix = fmt.Sprintf(" in Secret %.253q", name)
		}
		r.addSecret(fields, suffix)
	}
}

// addPatch adds a merge patch or a JSON patch of a Secret.
func (r *secretRequest) addPatch(patch any) {
	fields, _ := patch.(map[string]any)
	r.addSecret(fields, "")
	steps, _ := patch.([]any)
	for _, step := range steps {
		fields, _ := step.(map[string]any)
		path, _ := fields["path"].(string)
		value := fields["value"]
		field, key, hasKey := strings.Cut(strings.TrimPrefix(path, "/"), "/")
		if hasKey {
			value = map[string]any{key: value}
		}
		r.addSecret(map[string]any{field: value}, "")
	}
}

// addSecret adds the values of a Secret, and a problem that ends with suffix for each malformed value.
func (r *secretRequest) addSecret(secret map[string]any, suffix string) {
	addProblem := func(problem string) {
		if len(r.problems) < maxFieldProblems {
			r.problems = append(r.problems, problem+suffix)
		}
	}
	for _, field := range []string{"data", "stringData"} {
		r.addValues(secret[field])
		values, isMap := secret[field].(map[string]any)
		if !isMap && secret[field] != nil {
			addProblem(field + " must be a map")
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			text, isString := values[key].(string)
			switch _, err := base64.StdEncoding.DecodeString(text); {
			case values[key] == nil || !secretKeyPattern.MatchString(key):
			case !isString:
				addProblem(field + "." + key + " must be a string")
			case field == "data" && err != nil:
				addProblem(field + "." + key + " must be base64")
			}
		}
	}
}

// addEmbeddedSecrets adds the values of the Secrets at any depth, including those in strings. It reports no problems,
// because an embedded Secret may be a template.
func (r *secretRequest) addEmbeddedSecrets(value any) {
	switch value := value.(type) {
	case map[string]any:
		if value["kind"] == "Secret" {
			r.addValues([]any{value["data"], value["stringData"]})
		}
		for _, inner := range value {
			r.addEmbeddedSecrets(inner)
		}
	case []any:
		for _, inner := range value {
			r.addEmbeddedSecrets(inner)
		}
	case string:
		if r.isIncomplete || !valueHoldsSecret(value) {
			return
		}
		documents, size := r.decodeDocuments([]byte(value))
		r.embeddedBytes += size
		if r.embeddedBytes > maxEmbeddedBytes {
			r.giveUp()
			return
		}
		for _, document := range documents {
			if _, isString := document.(string); !isString { // Plain text decodes to itself.
				r.addEmbeddedSecrets(document)
			}
		}
	}
}

// addValues adds all strings and numbers in a value, each also encoded as and decoded from base64.
func (r *secretRequest) addValues(value any) {
	if !r.mayScan(value) {
		return
	}
	switch value := value.(type) {
	case map[string]any:
		for _, inner := range value {
			r.addValues(inner)
		}
	case []any:
		for _, inner := range value {
			r.addValues(inner)
		}
	case json.Number:
		r.addText(value.String())
	case string:
		r.addText(value)
		r.addText(base64.StdEncoding.EncodeToString([]byte(value)))
		if decoded, err := base64.StdEncoding.DecodeString(value); err == nil {
			r.addText(string(decoded))
		}
	}
}

// addText adds a text and each of its lines.
func (r *secretRequest) addText(text string) {
	text = strings.TrimSpace(text)
	r.addForms(text)
	if !strings.Contains(text, "\n") {
		return
	}
	for line := range strings.Lines(text) {
		if !r.mayScan(line) {
			return
		}
		r.addForms(strings.TrimSpace(line))
	}
}

// addForms adds a text verbatim, with the escape sequences of Go and JSON, and with single spaces as in a health check.
func (r *secretRequest) addForms(text string) {
	if len(text) < minValueBytes || r.isIncomplete {
		return
	}
	start := text[:min(len(text), maxFormBytes)]
	asJSON, _ := json.Marshal(start) // A string can always be encoded.
	asGo := strconv.Quote(start)
	r.store(start)
	for _, form := range []string{asGo[1 : len(asGo)-1], string(asJSON[1 : len(asJSON)-1]), withSingleSpaces(text)} {
		if form != start && len(form) >= minValueBytes {
			r.store(strings.Clone(form[:min(len(form), maxFormBytes)])) // A copy frees the rest of the form.
		}
	}
}

// withSingleSpaces returns the words of a text, separated by single spaces, up to maxFormBytes.
func withSingleSpaces(text string) string {
	var words []byte
	for word := range strings.FieldsSeq(text) {
		if len(words) > 0 {
			words = append(words, ' ')
		}
		words = append(words, word[:min(len(word), maxFormBytes)]...)
		if len(words) >= maxFormBytes {
			return string(words[:maxFormBytes])
		}
	}
	return string(words)
}
