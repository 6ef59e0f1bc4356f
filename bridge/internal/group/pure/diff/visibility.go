package diff

import (
	"encoding/json"
	"regexp"
	"slices"
)

// Audience determines which values a diff shows. No audience sees the values of Secrets.
type Audience int

const (
	// Public is the audience of a diff that is stored or logged. It includes users who cannot read manifests. They see
	// which fields change, but only values such as images, replicas and host names.
	Public Audience = iota
	// Privileged is the audience that may read the objects with "fairlead kubectl". It also sees ConfigMap data,
	// environment variables and arguments.
	Privileged
)

// identifierPattern matches names, quantities, schedules and image references. It does not match a URL with a password.
var identifierPattern = regexp.MustCompile(`^[\w .,*/:%+-]*(@sha256:[0-9a-f]+)?$`)

// canSee reports whether the audience may see a value of an object that holds no Secret.
func (a Audience) canSee(p path, value any, isNativeKind bool) bool {
	switch {
	case value == nil:
		return true
	case p.hasPrefix("binaryData") || mayDeriveFromSecret(p, value):
		return false
	case a == Privileged:
		return true
	case p.hasField("data", "annotations") || p.hasField("env") && !p.hasField("valueFrom"):
		return false
	}
	switch value := value.(type) {
	case json.Number, bool:
		return isNativeKind || isPublicField(p)
	case string:
		return isPublicField(p) && identifierPattern.MatchString(value)
	case []any:
		return !slices.ContainsFunc(value, func(item any) bool { return !a.canSee(p, item, isNativeKind) })
	}
	return false
}

// isPublicField reports whether a field is known to hold no credentials.
func isPublicField(p path) bool {
	switch p.fieldFromEnd(0) {
	case "image", "imagePullPolicy", "replicas", "minReplicas", "maxReplicas", "maxSurge", "maxUnavailable",
		"minAvailable", "host", "hosts", "hostnames", "dnsNames", "port", "targetPort", "protocol", "type", "name",
		"secretName", "claimName", "serviceAccountName", "storageClassName", "ingressClassName", "priorityClassName",
		"mountPath", "schedule", "restartPolicy":
		return true
	}
	switch p.fieldFromEnd(1) {
	case "labels", "matchLabels", "selector", "nodeSelector", "requests", "limits", "hard":
		return true
	}
	return false
}

// secretDigestPattern matches the names of annotations and labels that may hold a hash of a Secret, such as the
// "checksum/secret" that Helm charts put in pod templates, or a copy of a manifest.
var secretDigestPattern = regexp.MustCompile(`(?i)checksum|hash|digest|sha\d|secret|applied|original`)

// mayDeriveFromSecret reports whether a value is, or contains, an annotation or a label that may hold a Secret's hash.
func mayDeriveFromSecret(p path, value any) bool {
	if parent := p.fieldFromEnd(1); parent == "annotations" || parent == "labels" {
		return secretDigestPattern.MatchString(p.fieldFromEnd(0))
	}
	switch value := value.(type) {
	case map[string]any:
		for name, child := range value {
			if mayDeriveFromSecret(append(slices.Clip(p), segment{name: name}), child) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return mayDeriveFromSecret(p, item) })
	}
	return false
}
