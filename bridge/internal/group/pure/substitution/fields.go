package substitution

import (
	"errors"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file has the rules for particular fields: where placeholders are not allowed, and which type a field needs.

// The patterns match a path whose keys are each preceded by a space, because keys can contain dots and slashes.
var (
	identityPattern = regexp.MustCompile(`^ (apiVersion|kind|metadata (name|generateName|namespace))$`)
	// controlAnnotationPattern matches the annotations that Clouddriver or the bridge reads before the substitution.
	controlAnnotationPattern = regexp.MustCompile(`^ metadata annotations (\S+\.spinnaker|fairlead)\.io/`)

	metadataStringPattern = regexp.MustCompile(`^ metadata (labels|annotations) `)
	stringFieldPattern    = regexp.MustCompile(`^ (data|stringData) | (labels|annotations|matchLabels|nodeSelector) \S+$|` +
		` env \S+ (name|value)$| (args|command) \S+$| (image|host|name)$`)
	integerFieldPattern = regexp.MustCompile(
		`^ spec (replicas|minReplicas|maxReplicas|parallelism|completions|ports \S+ (port|nodePort))$| containerPort$`)

	errBase64Field = errors.New("a placeholder is not allowed in base64 data; use stringData in a Secret, or data in a ConfigMap")
)

func matchesField(pattern *regexp.Regexp, field path) bool {
	return pattern.MatchString(" " + strings.Join(field, " "))
}

// isBase64Field reports whether a field of an object holds base64 data.
func isBase64Field(ref kube.Ref, field path) bool {
	return field.hasPrefix("data") && ref.HasKind("secret") || field.hasPrefix("binaryData") && ref.HasKind("configMap")
}

// validateField returns an error if a field of an object must not have a placeholder.
func validateField(ref kube.Ref, field path) error {
	switch {
	case matchesField(identityPattern, field):
		return errors.New("a placeholder is not allowed here, because a resource has the same identity in all members")
	case matchesField(controlAnnotationPattern, field):
		return errors.New("a placeholder is not allowed here, because this annotation is read once for the whole group")
	case isBase64Field(ref, field):
		return errBase64Field
	}
	return nil
}

// requiredType returns the type that a field needs, or "" if the type is unknown. It covers the fields in which type
// errors are common, because the API server's message for them does not mention the placeholder. The dry run validates
// all other fields.
func requiredType(ref kube.Ref, field path) groupspec.ValueType {
	switch {
	case matchesField(metadataStringPattern, field):
		return groupspec.StringType
	case !ref.IsNativeKind() || ref.HasKind("customResourceDefinition", "controllerRevision"):
		return ""
	case matchesField(stringFieldPattern, field):
		return groupspec.StringType
	case matchesField(integerFieldPattern, field):
		return groupspec.IntegerType
	}
	return ""
}
