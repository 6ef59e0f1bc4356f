package cats

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// Annotations that affect rendering (see KubernetesManifestAnnotater).
const (
	annotationApplication = "moniker.spinnaker.io/application"
	annotationCluster     = "moniker.spinnaker.io/cluster"
	annotationStack       = "moniker.spinnaker.io/stack"
	annotationDetail      = "moniker.spinnaker.io/detail"
	annotationSequence    = "moniker.spinnaker.io/sequence"
	annotationRevision    = "deployment.kubernetes.io/revision"
	annotationIgnore      = "caching.spinnaker.io/ignore"
	annotationLastApplied = "kubectl.kubernetes.io/last-applied-configuration"
)

// optionalString distinguishes an unset string from an empty string.
type optionalString struct {
	value string
	ok    bool
}

// optionalInt is an integer that may be unset.
type optionalInt struct {
	value int32
	ok    bool
}

// moniker is Spinnaker's naming metadata for an object.
type moniker struct {
	app, cluster, detail, stack optionalString
	sequence                    optionalInt
}

// monikerOf derives a moniker from the annotations, and from the name where an annotation is missing. As in
// Clouddriver, an invalid annotation leaves its field unset instead of falling back to the name.
func monikerOf(t Type, name string, annotations map[string]any) moniker {
	parsed := parseName(name)
	m := moniker{
		app:      stringAnnotation(annotations, annotationApplication, parsed.app),
		cluster:  stringAnnotation(annotations, annotationCluster, parsed.cluster),
		detail:   stringAnnotation(annotations, annotationDetail, optionalString{}),
		stack:    stringAnnotation(annotations, annotationStack, optionalString{}),
		sequence: parsed.sequence,
	}
	if t == typeReplicaSet {
		m.sequence = intAnnotation(annotations, annotationRevision, m.sequence)
	}
	m.sequence = intAnnotation(annotations, annotationSequence, m.sequence)
	return m
}

// Application returns the Spinnaker application of an object, on which Clouddriver checks a user's permission. It
// returns "" if the object has none.
func Application(name string, annotations map[string]any) string {
	return stringAnnotation(annotations, annotationApplication, parseName(name).app).value
}

// stringAnnotation reads a string annotation. Older Clouddriver versions wrote the value as a quoted JSON string.
func stringAnnotation(annotations map[string]any, key string, fallback optionalString) optionalString {
	value, ok := annotations[key].(string)
	if !ok {
		return fallback
	}
	if len(value) < 2 || value[0] != '"' || value[len(value)-1] != '"' {
		return optionalString{value, true}
	}
	if s, ok := parseJSONScalar(value).(string); ok {
		return optionalString{s, true}
	}
	return optionalString{}
}

// intAnnotation parses an annotation in the same way as Jackson, Clouddriver's JSON library, parses an Integer. It
// accepts a quoted integer, or a number, whose fraction it truncates.
func intAnnotation(annotations map[string]any, key string, fallback optionalInt) optionalInt {
	value, ok := annotations[key].(string)
	if !ok {
		return fallback
	}
	switch v := parseJSONScalar(value).(type) {
	case json.Number:
		if f, err := v.Float64(); err == nil && f >= math.MinInt32 && f <= math.MaxInt32 {
			return optionalInt{int32(f), true}
		}
	case string:
		if n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 32); err == nil {
			return optionalInt{int32(n), true}
		}
	}
	return optionalInt{}
}

// isCachingIgnored reports whether the object opts out of caching. It parses the annotation in the same way as Jackson
// parses a Boolean. An invalid value counts as false here, whereas Clouddriver's built-in provider stops caching the
// whole account.
func isCachingIgnored(annotations map[string]any) bool {
	value, ok := annotations[annotationIgnore].(string)
	if !ok {
		return false
	}
	switch v := parseJSONScalar(value).(type) {
	case bool:
		return v
	case json.Number:
		return strings.Trim(v.String(), "-0123456789") == "" && strings.Trim(v.String(), "-0") != ""
	case string:
		v = strings.TrimSpace(v)
		return v == "true" || v == "True" || v == "TRUE"
	}
	return false
}

// parseJSONScalar parses the JSON string, number or boolean at the start of s. Like Jackson, it ignores anything after
// a string's closing quote or after the space that ends a token. It returns nil for any other input.
func parseJSONScalar(s string) any {
	s = strings.TrimLeft(s, " \t\r\n")
	if !strings.HasPrefix(s, `"`) {
		if end := strings.IndexAny(s, " \t\r\n"); end >= 0 {
			s = s[:end]
		}
		switch {
		case s == "true" || s == "false":
			return s == "true"
		case isValidNumber(s):
			return json.Number(s)
		}
		return nil
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			var v string
			if json.Unmarshal([]byte(s[:i+1]), &v) != nil {
				return nil
			}
			return v
		}
	}
	return nil
}

// parsedName holds the moniker fields that can be derived from a name.
type parsedName struct {
	app, cluster optionalString
	sequence     optionalInt
}

// parseName parses a name like com.netflix.frigga.Names ("app-stack-detail-v003") or, if it starts with "system:", like
// Clouddriver's KubernetesResourceAwareNames. It returns the zero value for any other format.
func parseName(name string) parsedName {
	if strings.Trim(name, javaWhitespace) == "" {
		return parsedName{}
	}
	system := strings.HasPrefix(name, "system:")
	cluster, sequence := cutVersionSuffix(name)
	if sequence.ok && !system && !consistsOf(cluster, isFriggaClusterChar) {
		cluster, sequence = name, optionalInt{}
	}
	if system {
		return parsedName{app: optionalString{"system", true}, cluster: optionalString{cluster, true},
			sequence: sequence}
	}
	app, rest, _ := strings.Cut(cluster, "-")
	stack, detail, _ := strings.Cut(rest, "-")
	if app == "" || !consistsOf(app, isFriggaNameChar) || !consistsOf(stack, isFriggaNameChar) ||
		!consistsOf(detail, isFriggaClusterChar) {
		return parsedName{}
	}
	return parsedName{app: optionalString{app, true}, cluster: optionalString{cluster, true}, sequence: sequence}
}

// javaWhitespace holds the characters that Java's String.trim removes.
const javaWhitespace = "\x00\x01\x02\x03\x04\x05\x06\x07\x08\t\n\x0b\x0c\r\x0e\x0f\x10\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f "

// cutVersionSuffix removes a suffix such as "-v003" (three to six digits) from a name, and returns its number.
func cutVersionSuffix(name string) (string, optionalInt) {
	dash := strings.LastIndexByte(name, '-')
	if dash < 0 {
		return name, optionalInt{}
	}
	suffix := name[dash+1:]
	if len(suffix) < 4 || len(suffix) > 7 || suffix[0] != 'v' {
		return name, optionalInt{}
	}
	n := int32(0)
	for _, c := range []byte(suffix[1:]) {
		if c < '0' || c > '9' {
			return name, optionalInt{}
		}
		n = n*10 + int32(c-'0')
	}
	return name[:dash], optionalInt{n, true}
}

func isFriggaNameChar(c byte) bool {
	return c == '.' || c == '_' || c >= '0' && c <= '9' || c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z'
}

func isFriggaClusterChar(c byte) bool { return c == '-' || c == '~' || c == '^' || isFriggaNameChar(c) }

func consistsOf(s string, allowed func(byte) bool) bool {
	for i := range len(s) {
		if !allowed(s[i]) {
			return false
		}
	}
	return true
}
