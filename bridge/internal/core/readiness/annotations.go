package readiness

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// FailAfterAnnotation overrides Policy.FailAfter for one workload.
	FailAfterAnnotation = annotationPrefix + "fail-after"
	// WaitAnnotation overrides whether stages and rollouts wait for one custom resource.
	WaitAnnotation = annotationPrefix + "wait"
	// VerifyAnnotation marks a Job that tests a rollout in each member of a group.
	VerifyAnnotation = annotationPrefix + "verify"

	annotationPrefix = "fairlead.io/"
	// maxQuotedLength limits an annotation's name or value in a message, in characters.
	maxQuotedLength = 64
	// maxTypos is the largest edit distance at which an annotation name counts as a misspelling.
	maxTypos = 2
)

// ValidateAnnotations returns one problem for each invalid use of the annotations that this file defines, and
// for each misspelling of their names. These annotations are also a problem in a pod template, where they have no
// effect. A problem names the resource, the annotation, its value and the fix.
func ValidateAnnotations(object map[string]any) []string {
	problems := annotationProblems(object)
	if _, found := annotations(mapField(mapField(object, "spec"), "jobTemplate"))[VerifyAnnotation]; found {
		problems = append(problems, "annotation "+VerifyAnnotation+" has no effect in a Job template; "+
			"move it to a batch/v1 Job")
	}
	template := mapField(mapField(object, "spec"), "template")
	for _, name := range slices.Sorted(maps.Keys(annotations(template))) {
		if intended := intendedAnnotation(name); intended != "" {
			problems = append(problems, fmt.Sprintf("annotation %s has no effect in the pod template; set %q in the "+
				"resource's own metadata.annotations", quoteValue(name), intended))
		}
	}
	return withResourceName(object, problems)
}

// AnnotationWarnings returns one warning for each annotation that does not apply to the object's kind. Such an
// annotation is not an error, because tools such as Kustomize add the same annotations to every manifest.
func AnnotationWarnings(object map[string]any) []string {
	var warnings []string
	t, all := typeOf(object), annotations(object)
	if t.apiVersion == "" {
		return nil // The API group of a patched object is unknown.
	}
	if _, found := all[FailAfterAnnotation]; found && !t.isWorkload() {
		warnings = append(warnings, "annotation "+FailAfterAnnotation+" has no effect, because it applies only to "+
			"Deployments, ReplicaSets, StatefulSets, DaemonSets, Jobs and Pods")
	}
	if _, found := all[WaitAnnotation]; found && !acceptsWaitAnnotation(object) {
		warnings = append(warnings,
			"annotation "+WaitAnnotation+" has no effect, because it applies only to custom resources")
	}
	return withResourceName(object, warnings)
}

// acceptsWaitAnnotation reports whether the object's WaitAnnotation has an effect. A built-in kind can only opt out of
// a rollout's wait, and a workload cannot.
func acceptsWaitAnnotation(object map[string]any) bool {
	t := typeOf(object)
	if t.isCustom() {
		return true
	}
	optsOut := annotations(object)[WaitAnnotation] == "false"
	return optsOut && !t.isWorkload() && MayHaveHealth(kube.Object(object).Ref())
}

// SingleAccountProblems returns a problem if the object has an annotation that works only in a group.
func SingleAccountProblems(object map[string]any) []string {
	if _, found := annotations(object)[VerifyAnnotation]; !found {
		return nil
	}
	return withResourceName(object, []string{"annotation " + VerifyAnnotation + " works only in a group, and this " +
		"account is not one; deploy to a group, which can have one member, or remove the annotation"})
}

// withResourceName adds the object's kind, name and namespace to the start of each problem.
func withResourceName(object map[string]any, problems []string) []string {
	if len(problems) == 0 {
		return nil
	}
	metadata := mapField(object, "metadata")
	resource := fmt.Sprintf("%s %q", oneLine(typeOf(object).kind, maxNameLength),
		oneLine(stringField(metadata, "name"), maxNameLength))
	if namespace := stringField(metadata, "namespace"); namespace != "" {
		resource += fmt.Sprintf(" in namespace %q", oneLine(namespace, maxNameLength))
	}
	for i, problem := range problems {
		problems[i] = resource + ": " + problem
	}
	return problems
}

// annotationProblems is like ValidateAnnotations, but its problems do not name the resource.
func annotationProblems(object map[string]any) []string {
	var problems []string
	all := annotations(object)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		var err error
		switch name {
		case FailAfterAnnotation:
			_, err = parseFailAfter(all[name])
		case WaitAnnotation:
			_, err = parseWaitAnnotation(all[name])
		case VerifyAnnotation:
			switch t := typeOf(object); {
			case all[name] != "true":
				err = errors.New(`use "true", with the quotes, or remove the annotation`)
			case t.apiVersion == "":
				problems = append(problems, "annotation "+name+" cannot be set by a patch or without an apiVersion; "+
					"set it in the manifest of a batch/v1 Job")
			case t.apiVersion != "batch/v1" || t.kind != "Job":
				problems = append(problems, "annotation "+name+" applies only to a batch/v1 Job; "+
					"move it to the Job that tests this resource")
			}
		default:
			if intended := intendedAnnotation(name); intended != "" {
				problems = append(problems,
					fmt.Sprintf("unknown annotation %s; did you mean %q?", quoteValue(name), intended))
			}
		}
		if err != nil {
			problems = append(problems,
				fmt.Sprintf("annotation %s: invalid value %s: %v", name, quoteValue(all[name]), err))
		}
	}
	return problems
}

// intendedAnnotation returns the annotation that name equals or is a misspelling of, or "" if there is none.
//
// Either the prefix or the rest of the name must be correct. The plugin selects names for validation by the same rule
// (ManifestValidation.java), so a stage never gets past that validation and then fails at a later manifest.
func intendedAnnotation(name string) string {
	if len(name) > maxQuotedLength || !strings.HasPrefix(name, annotationPrefix) &&
		!strings.HasSuffix(name, "/fail-after") && !strings.HasSuffix(name, "/wait") &&
		!strings.HasSuffix(name, "/verify") {
		return ""
	}
	name = strings.ToLower(name)
	for _, known := range []string{FailAfterAnnotation, WaitAnnotation, VerifyAnnotation} {
		if spelling.EditDistance(name, known) <= maxTypos {
			return known
		}
	}
	return ""
}

func annotations(object map[string]any) map[string]any {
	return mapField(mapField(object, "metadata"), "annotations")
}

func parseFailAfter(value any) (time.Duration, error) {
	text, _ := value.(string)
	limit, err := time.ParseDuration(text)
	if err != nil || limit < 0 {
		return 0, errors.New(`use a duration such as "30s" or "5m", or "0s" to turn it off`)
	}
	return limit, nil
}

func parseWaitAnnotation(value any) (bool, error) {
	text, _ := value.(string)
	if text != "true" && text != "false" {
		return false, errors.New(`use "true" or "false", with the quotes`)
	}
	return text == "true", nil
}

// quoteValue formats a value for a message. Only strings are quoted, so that a missing pair of quotes is visible.
func quoteValue(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case string:
		return fmt.Sprintf("%q", truncate.Text(value, maxQuotedLength))
	}
	return oneLine(fmt.Sprint(value), maxQuotedLength)
}
