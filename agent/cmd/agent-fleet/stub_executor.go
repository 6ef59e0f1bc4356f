package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// stubExecutor reads the cached kinds of a stub cluster. An apply returns its manifest, and stores nothing.
type stubExecutor struct{ cluster *stubCluster }

// Run implements session.Executor.
func (e stubExecutor) Run(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
	result, err := e.execute(ctx, op)
	if err == nil {
		_, err = output.Write(append(result, '\n'))
	}
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
	switch {
	case errors.Is(err, errNotFound):
		outcome.Failures = []*linkv1.Failure{{
			Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: http.StatusNotFound, Message: err.Error(),
		}}
	case err != nil:
		outcome.Failures = []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()}}
	}
	return outcome
}

func (e stubExecutor) execute(ctx context.Context, op *linkv1.Operation) ([]byte, error) {
	switch {
	case op.GetGet() != nil:
		return e.get(ctx, op.GetGet())
	case op.GetList() != nil:
		return e.list(ctx, op.GetList())
	case op.GetApply() != nil:
		return safeyaml.ToJSON(op.GetApply().GetManifests())
	}
	return nil, fmt.Errorf("a stub cluster does not support %T", op.GetOperation())
}

func (e stubExecutor) get(ctx context.Context, get *linkv1.Get) ([]byte, error) {
	kind, err := findKind(cats.ParseType(get.GetKind()))
	if err != nil {
		return nil, err
	}
	objects, err := e.cluster.read(ctx, kind, stubrpc.Key{Namespace: get.GetNamespace(), Name: get.GetName()})
	if err != nil {
		return nil, err
	}
	if len(objects[0].JSON) == 0 {
		return nil, fmt.Errorf("%s %q %w", kind.plural, get.GetName(), errNotFound)
	}
	return withTypeMeta(kind, objects[0]), nil
}

func (e stubExecutor) list(ctx context.Context, list *linkv1.List) ([]byte, error) {
	hasSelector := list.GetLabelSelector() != "" || list.GetFieldSelector() != ""
	if hasSelector || len(list.GetObjects()) > 0 {
		return nil, errors.New("a stub cluster lists only whole namespaces")
	}
	items := []json.RawMessage{}
	for _, name := range list.GetKinds() {
		kind, err := findKind(cats.ParseType(name))
		if err != nil {
			return nil, err
		}
		objects, err := e.cluster.read(ctx, kind)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			if list.GetAllNamespaces() || o.Key.Namespace == list.GetNamespace() {
				items = append(items, withTypeMeta(kind, o))
			}
		}
	}
	return json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": items})
}

func withTypeMeta(kind stubKind, o stubrpc.Object) []byte {
	apiVersion, name := kind.groupVersionKind().ToAPIVersionAndKind()
	return fmt.Appendf(nil, `{"apiVersion":%q,"kind":%q,%s`, apiVersion, name, o.JSON[1:])
}
