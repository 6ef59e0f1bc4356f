// Package annotations rejects changes that would set an invalid fairlead.io annotation, before they reach a cluster.
// It warns about valid annotations that have no effect. Package readiness defines which annotations are valid.
//
// Input that cannot be decoded is not rejected here, so that the caller gets kubectl's own error for it.
package annotations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxProblems limits the problems that are reported for one request.
const maxProblems = 10

// ValidateManifests returns the problems in the annotations of manifests. If there are more than maxProblems, a last
// entry counts the others.
func ValidateManifests(manifests []kube.Object) []string {
	return collectProblems(manifests, readiness.ValidateAnnotations)
}

// Warnings is like ValidateManifests, for the annotations that have no effect on their manifest's kind.
func Warnings(manifests []kube.Object) []string {
	return collectProblems(manifests, readiness.AnnotationWarnings)
}

// SingleAccountProblems is like ValidateManifests, for the annotations that work only in a group.
func SingleAccountProblems(manifests []kube.Object) []string {
	return collectProblems(manifests, readiness.SingleAccountProblems)
}

// RejectVerification returns an error if an operation for a single account has a verification Job.
func RejectVerification(op *linkv1.Operation) error {
	manifests, err := manifestsOf(op)
	if err != nil {
		return err
	}
	return joinProblems(SingleAccountProblems(manifests))
}

func collectProblems(manifests []kube.Object, check func(map[string]any) []string) (problems []string) {
	omitted := 0
	for _, manifest := range manifests {
		for _, problem := range check(manifest) {
			if len(problems) < maxProblems {
				problems = append(problems, problem)
			} else {
				omitted++
			}
		}
	}
	if omitted > 0 {
		problems = append(problems, fmt.Sprintf("and %d more", omitted))
	}
	return problems
}

// ValidateOperations returns an error if a manifest or a patch of any operation has an invalid annotation. It ignores
// nil operations.
func ValidateOperations(ops ...*linkv1.Operation) error {
	manifests, err := manifestsOf(ops...)
	if err != nil {
		return err
	}
	return joinProblems(ValidateManifests(manifests))
}

// manifestsOf returns the manifests of operations. For a patch, it returns a manifest with the patched annotations.
// It skips invalid input, for which the agent reports kubectl's error, so its only error is safeyaml.ErrBusy.
func manifestsOf(ops ...*linkv1.Operation) (manifests []kube.Object, err error) {
	for _, op := range ops {
		decoded, err := decodeOperation(op)
		if errors.Is(err, safeyaml.ErrBusy) {
			return nil, err
		}
		manifests = append(manifests, decoded...)
	}
	return manifests, nil
}

func decodeOperation(op *linkv1.Operation) ([]kube.Object, error) {
	patch := op.GetPatch()
	if patch == nil {
		return kube.DecodeManifests(kube.Manifests(op))
	}
	content, err := safeyaml.ToJSON(patch.GetPatch())
	if err != nil {
		return nil, err
	}
	metadata := map[string]any{
		"name": patch.GetName(), "namespace": patch.GetNamespace(), "annotations": patchedAnnotations(patch, content),
	}
	return []kube.Object{{"kind": patch.GetKind(), "metadata": metadata}}, nil
}

func joinProblems(problems []string) error {
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}

// patchedAnnotations returns the annotations that a patch sets. It omits the annotations that the patch removes, so
// that a patch can remove an invalid annotation. content is the patch as JSON.
func patchedAnnotations(patch *linkv1.Patch, content []byte) map[string]any {
	set := map[string]any{}
	if patch.GetType() != "json" {
		object, _ := kube.Decode(content) // An invalid patch has no annotations.
		maps.Copy(set, object.NestedObject("metadata", "annotations"))
		maps.DeleteFunc(set, func(_ string, value any) bool { return value == nil })
		return set
	}
	var steps []struct {
		Op, Path string
		Value    any
	}
	if json.Unmarshal(content, &steps) != nil {
		return nil
	}
	unescape := strings.NewReplacer("~1", "/", "~0", "~")
	for _, step := range steps {
		fields, _ := step.Value.(map[string]any)
		name, isAnnotation := strings.CutPrefix(step.Path, "/metadata/annotations/")
		switch {
		case step.Op != "add" && step.Op != "replace":
		case isAnnotation:
			set[unescape.Replace(name)] = step.Value
		case step.Path == "/metadata/annotations":
			maps.Copy(set, fields)
		case step.Path == "/metadata":
			maps.Copy(set, kube.Object(fields).NestedObject("annotations"))
		}
	}
	return set
}

// Guard is a call.Runner that rejects a mutation with an invalid annotation. It passes all other operations to Next,
// and adds a warning for each annotation that has no effect.
type Guard struct {
	Next call.Runner
	// IsGroup reports whether an account is a group. It is nil if Next serves only single accounts.
	IsGroup func(account string) bool
}

// Run implements call.Runner.
func (g Guard) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	if !opts.IsMutation {
		return g.Next.Run(ctx, account, op, opts, output)
	}
	manifests, err := manifestsOf(op)
	if err != nil && opts.Resumption.Token == "" {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED, Reason: err.Error()}, nil
	}
	problems := SingleAccountProblems(manifests)
	if len(problems) == 0 || g.IsGroup != nil && g.IsGroup(account) {
		problems = ValidateManifests(manifests)
	}
	// Do not reject a resumed command, because an earlier attempt may have changed clusters.
	if err := joinProblems(problems); err != nil && opts.Resumption.Token == "" {
		return rejection(err), nil
	}
	warnings := Warnings(manifests)
	outcome, err := g.Next.Run(ctx, account, op, opts, output)
	if outcome != nil && len(warnings) > 0 {
		outcome = proto.CloneOf(outcome) // The history may still read the original.
		outcome.Warnings = append(outcome.Warnings, warnings...)
	}
	return outcome, err
}

// rejection returns the outcome of a command that failed validation. Like kubectl's own errors, it is not retryable.
func rejection(err error) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_CLIENT, Message: "the command was not run: " + err.Error()}}}
}
