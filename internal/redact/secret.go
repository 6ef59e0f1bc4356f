package redact

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// secretKindPattern matches "kind: Secret" in YAML or JSON, even if the Secret is embedded in another resource, such as
// a template. Each level of embedding escapes the quotes and the white space again.
var secretKindPattern = regexp.MustCompile(`kind\\*["']?(\s|\\+[nrt])*:(\s|\\+[nrt])*\\*["']?Secret\b`)

// MayTouchSecret reports whether op may read or write a Secret. It returns true if the kind cannot be determined.
func MayTouchSecret(op *linkv1.Operation) bool {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Rehearsal:
		return MayTouchSecret(o.Rehearsal.GetOperation())
	case *linkv1.Operation_Apply:
		return manifestsMayHoldSecret(o.Apply.GetManifests())
	case *linkv1.Operation_Create:
		return manifestsMayHoldSecret(o.Create.GetManifests())
	case *linkv1.Operation_Replace:
		return manifestsMayHoldSecret(o.Replace.GetManifests())
	case *linkv1.Operation_Patch:
		return mayNameSecret(o.Patch.GetKind()) || secretKindPattern.Match(o.Patch.GetPatch())
	case *linkv1.Operation_Get:
		return mayNameSecret(o.Get.GetKind())
	case *linkv1.Operation_List:
		return mayNameSecret(strings.Join(slices.Concat(o.List.GetKinds(), o.List.GetObjects()), ","))
	case *linkv1.Operation_Delete:
		return mayNameSecret(o.Delete.GetKind())
	case *linkv1.Operation_Scale:
		return mayNameSecret(o.Scale.GetKind())
	case *linkv1.Operation_Logs:
		return o.Logs.GetKind() != "" && mayNameSecret(o.Logs.GetKind()) // no kind means a pod
	case *linkv1.Operation_RolloutHistory:
		return mayNameSecret(o.RolloutHistory.GetKind())
	case *linkv1.Operation_RolloutUndo:
		return mayNameSecret(o.RolloutUndo.GetKind())
	case *linkv1.Operation_RolloutPause:
		return mayNameSecret(o.RolloutPause.GetKind())
	case *linkv1.Operation_RolloutResume:
		return mayNameSecret(o.RolloutResume.GetKind())
	case *linkv1.Operation_RolloutRestart:
		return mayNameSecret(o.RolloutRestart.GetKind())
	case *linkv1.Operation_Top:
		return false
	}
	return true
}

// MayHaveTouchedSecret is like MayTouchSecret, but takes the verb and target from the operation history. It always
// returns true for an operation with manifests, because the stored target names only the first of its documents.
func MayHaveTouchedSecret(verb, target string) bool {
	switch verb {
	case "get", "list", "delete", "patch", "scale", "logs", "top",
		"rollout history", "rollout undo", "rollout pause", "rollout resume", "rollout restart":
		return mayNameSecret(target)
	}
	return true
}

// mayNameSecret reports whether text is empty or names the Secret kind in any form, such as "secrets", "v1/Secret",
// "secrets.v1.", "secret/name" or "configmap,secret".
func mayNameSecret(text string) bool {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return strings.ContainsRune(",/ \t\r\n", r)
	})
	return len(words) == 0 || slices.ContainsFunc(words, func(word string) bool {
		kind, _, _ := strings.Cut(word, ".")
		return kind == "secret" || kind == "secrets" || kind == "secretlist"
	})
}

// manifestsMayHoldSecret reports whether the manifests may contain a Secret. It uses the same decoder as the agent, so
// that both find the same kinds.
func manifestsMayHoldSecret(manifests []byte) bool {
	if secretKindPattern.Match(manifests) {
		return true
	}
	var hasDocuments, hasSecret bool
	//nolint:forbidigo // the callback only computes
	err := safeyaml.VisitManifests(manifests, func(content []byte) error {
		var document any
		err := json.Unmarshal(content, &document)
		hasDocuments = true
		if mayBeSecret(document) {
			hasSecret = true
		}
		return err
	})
	return err != nil || hasSecret || !hasDocuments
}

// mayBeSecret reports whether a decoded resource, or any item of a list, is a Secret or has no kind.
func mayBeSecret(resource any) bool {
	fields, _ := resource.(map[string]any)
	kind, _ := fields["kind"].(string)
	items, isList := fields["items"].([]any)
	return mayNameSecret(kind) || fields["items"] != nil && !isList || slices.ContainsFunc(items, mayBeSecret)
}

// HoldsSecret reports whether a decoded object is a Secret or embeds one, either as a nested object or as YAML or JSON
// in a string.
func HoldsSecret(object map[string]any) bool {
	if kind := object["kind"]; kind == "Secret" || kind == "SecretList" {
		return true
	}
	for _, value := range object {
		if valueHoldsSecret(value) {
			return true
		}
	}
	return false
}

func valueHoldsSecret(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return HoldsSecret(value)
	case []any:
		return slices.ContainsFunc(value, valueHoldsSecret)
	case string:
		return strings.Contains(value, "Secret") && secretKindPattern.MatchString(value)
	}
	return false
}
