package kube

import (
	"cmp"
	"errors"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file finds the objects in an operation.

// ManifestInput is the input of an apply, a create or a replace.
type ManifestInput struct {
	Manifests           []byte
	Namespace, Selector string
}

// ManifestInputOf returns the input of an operation, and reports whether the operation has manifests.
func ManifestInputOf(op *linkv1.Operation) (ManifestInput, bool) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Apply:
		return ManifestInput{o.Apply.GetManifests(), o.Apply.GetNamespace(), o.Apply.GetLabelSelector()}, true
	case *linkv1.Operation_Create:
		return ManifestInput{o.Create.GetManifests(), o.Create.GetNamespace(), o.Create.GetLabelSelector()}, true
	case *linkv1.Operation_Replace:
		return ManifestInput{Manifests: o.Replace.GetManifests(), Namespace: o.Replace.GetNamespace()}, true
	}
	return ManifestInput{}, false
}

// Manifests returns the manifests of an apply, a create or a replace, and nil for other operations.
func Manifests(op *linkv1.Operation) []byte {
	s, _ := ManifestInputOf(op)
	return s.Manifests
}

// ChangedObjects returns the objects that an operation may change, regardless of its label selector. It returns an
// error for a read.
func ChangedObjects(op *linkv1.Operation) (refs []Ref, err error) {
	source, hasManifests := ManifestInputOf(op)
	if !hasManifests {
		ref, err := TargetRef(op)
		if err != nil {
			return nil, err
		}
		return []Ref{ref}, nil
	}
	manifests, err := DecodeManifests(source.Manifests)
	for _, manifest := range manifests {
		ref := manifest.Ref()
		ref.Namespace = cmp.Or(ref.Namespace, source.Namespace)
		refs = append(refs, ref)
	}
	return refs, err
}

// TargetRef returns the object that an operation without manifests changes. It returns an error for an unknown
// operation, so that a new operation cannot bypass the checks of a rollout.
func TargetRef(op *linkv1.Operation) (Ref, error) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Delete:
		return RefOf(o.Delete), nil
	case *linkv1.Operation_Scale:
		return RefOf(o.Scale), nil
	case *linkv1.Operation_Patch:
		return RefOf(o.Patch), nil
	case *linkv1.Operation_RolloutUndo:
		return RefOf(o.RolloutUndo), nil
	case *linkv1.Operation_RolloutPause:
		return RefOf(o.RolloutPause), nil
	case *linkv1.Operation_RolloutResume:
		return RefOf(o.RolloutResume), nil
	case *linkv1.Operation_RolloutRestart:
		return RefOf(o.RolloutRestart), nil
	}
	return Ref{}, errors.New("this operation is not supported for a group")
}
