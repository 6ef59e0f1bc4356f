package operations

import (
	"context"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// VerbAndTarget returns the verb and target of an operation for display, without any payload. Parsing large manifests
// is slow, so VerbAndTarget caches its result in the returned context. Later calls with that context reuse the result.
func VerbAndTarget(ctx context.Context, op *linkv1.Operation) (describedCtx context.Context, verb, target string) {
	if d, ok := ctx.Value(descriptionKey{}).(*operationDescription); ok && d.op == op {
		return ctx, d.verb, d.target
	}
	cache, _ := ctx.Value(descriptionCacheKey{}).(*descriptionCache)
	d := cache.describe(op)
	return context.WithValue(ctx, descriptionKey{}, d), d.verb, d.target
}

func newDescription(op *linkv1.Operation) *operationDescription {
	return &operationDescription{
		op: op, verb: Verb(op), target: targetOf(op),
		digest:         sync.OnceValue(func() []byte { return mutationDigest(op) }),
		objectKeys:     sync.OnceValue(func() string { return ObjectKeys(op, nil) }),
		mayTouchSecret: sync.OnceValue(func() bool { return redact.MayTouchSecret(op) }),
		valueFilter:    sync.OnceValue(func() func(string) string { return redact.NewValueFilter(op) }),
	}
}

// operationDescription is the cached result of VerbAndTarget.
type operationDescription struct {
	op           *linkv1.Operation
	verb, target string
	digest       func() []byte // called for mutations only
	objectKeys   func() string // called for mutations only

	mayTouchSecret func() bool
	valueFilter    func() func(message string) string
}

// descriptionKey is the context key of an operationDescription.
type descriptionKey struct{}

// setDescription sets the record's verb, target, digest, objects and mayTouchSecret from op.
func (e *operationRecord) setDescription(op *linkv1.Operation) {
	var describedCtx context.Context
	describedCtx, e.verb, e.target = VerbAndTarget(e.ctx, op)
	d := describedCtx.Value(descriptionKey{}).(*operationDescription)
	e.mayTouchSecret = d.mayTouchSecret
	if e.mutation {
		e.digest, e.objectKeys = d.digest(), d.objectKeys()
	}
	if e.mutation || op.GetRehearsal() != nil {
		e.removeValues = func(message string) string { return d.valueFilter()(message) }
	}
	if op.GetDelete() != nil {
		e.deletion = op
	}
}

// Verb returns the protocol's name for an operation, spelled as in kubectl: "rollout undo".
func Verb(op *linkv1.Operation) string {
	message := op.ProtoReflect()
	field := message.WhichOneof(message.Descriptor().Oneofs().ByName("operation"))
	if field == nil {
		return "unknown"
	}
	return strings.ReplaceAll(string(field.Name()), "_", " ")
}

func targetOf(op *linkv1.Operation) string {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Get:
		return objectTarget(o.Get)
	case *linkv1.Operation_List:
		return qualifyWithNamespace(o.List.GetNamespace(),
			strings.Join(append(o.List.GetKinds(), o.List.GetObjects()...), ","))
	case *linkv1.Operation_Apply:
		return firstManifestTarget(o.Apply.GetManifests())
	case *linkv1.Operation_Create:
		return firstManifestTarget(o.Create.GetManifests())
	case *linkv1.Operation_Replace:
		return firstManifestTarget(o.Replace.GetManifests())
	case *linkv1.Operation_Delete:
		if o.Delete.GetName() == "" {
			return qualifyWithNamespace(o.Delete.GetNamespace(), o.Delete.GetKind()+" -l "+o.Delete.GetLabelSelector())
		}
		return objectTarget(o.Delete)
	case *linkv1.Operation_Logs:
		if o.Logs.GetKind() == "" {
			return qualifyWithNamespace(o.Logs.GetNamespace(), "pod "+o.Logs.GetName())
		}
		return objectTarget(o.Logs)
	case *linkv1.Operation_Scale:
		return objectTarget(o.Scale)
	case *linkv1.Operation_Patch:
		return objectTarget(o.Patch)
	case *linkv1.Operation_RolloutHistory:
		return objectTarget(o.RolloutHistory)
	case *linkv1.Operation_RolloutUndo:
		return objectTarget(o.RolloutUndo)
	case *linkv1.Operation_RolloutPause:
		return objectTarget(o.RolloutPause)
	case *linkv1.Operation_RolloutResume:
		return objectTarget(o.RolloutResume)
	case *linkv1.Operation_RolloutRestart:
		return objectTarget(o.RolloutRestart)
	case *linkv1.Operation_Rehearsal:
		return targetOf(o.Rehearsal.GetOperation())
	case *linkv1.Operation_Top:
		return qualifyWithNamespace(o.Top.GetNamespace(), strings.TrimSpace("pod "+o.Top.GetPod()))
	}
	return ""
}

func objectTarget(resource interface {
	GetNamespace() string
	GetKind() string
	GetName() string
}) string {
	return qualifyWithNamespace(resource.GetNamespace(), resource.GetKind()+" "+resource.GetName())
}

func qualifyWithNamespace(namespace, target string) string {
	if namespace == "" {
		return target
	}
	return namespace + "/" + target
}
