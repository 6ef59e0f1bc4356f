package compare

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/operations/annotations"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file runs "fairlead diff", which previews a deploy without starting a rollout.

// maxPreviewManifests limits the manifests in one preview.
const maxPreviewManifests = 1000

// ErrInvalidManifests is the error for manifests that cannot be deployed to any account.
var ErrInvalidManifests = errors.New("invalid manifests")

// DiffAccount returns what a pipeline that deploys the manifests would change in an ordinary account. namespace applies
// to the manifests that have none. The report has confidential values (diff.Privileged).
func (cr *Comparer) DiffAccount(ctx context.Context, account string, manifests []byte, namespace string) (*diff.Report,
	error) {
	return cr.preview(ctx, &groupspec.Spec{}, []string{account}, manifests, namespace)
}

// DiffGroup is like DiffAccount, for all members of a group.
func (cr *Comparer) DiffGroup(ctx context.Context, name string, manifests []byte,
	namespace string) (*diff.Report, error) {
	spec, members, err := cr.Directory.Resolve(name)
	if err != nil {
		return nil, err
	}
	if spec == nil {
		return nil, fmt.Errorf("group %q: %w", name, registry.ErrNoGroup)
	}
	return cr.preview(ctx, spec, members, manifests, namespace)
}

func (cr *Comparer) preview(ctx context.Context, spec *groupspec.Spec, members []string, manifests []byte,
	namespace string) (*diff.Report, error) {
	op := &linkv1.Operation{
		Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifests, Namespace: namespace}},
	}
	err := validatePreview(op)
	if err == nil && spec.Name == "" {
		err = annotations.RejectVerification(op)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidManifests, err)
	}
	run, done, err := cr.startComparison(ctx, spec.Name, members)
	if err != nil {
		return nil, err
	}
	defer done()
	set := planset.New(spec, members)
	shared, err := plan.New([]*linkv1.Operation{op}, rand.Text(), member.CallerOf(ctx))
	if err == nil {
		set.SetSharedPlan(shared, nil)
		err = set.Substitute(ctx, cr.Directory, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidManifests, err)
	}
	survey := &versionSurvey{spec: spec, isReusable: map[string]map[string]bool{}}
	// The survey must finish in all members before any member is compared.
	member.ForEach(members, func(i int, _ string) {
		c := run.states[i]
		if p := set.Plans[c.member]; p.PlanningFailed() {
			c.problem = p.Problem
		} else if err := cr.Directory.ValidateScope(c.ctx, c.member, p.Plan); err != nil {
			c.problem = rollout.Problemf(reasoncode.OutOfScope, "%s", err)
		} else {
			c.surveyVersions(survey, p.Plan)
		}
	})
	reused := survey.reusedVersions()
	return run.compare(ctx, diffCommand, func(c *memberComparison) { c.previewPlan(set.Plans[c.member].Plan, reused) })
}

func validatePreview(op *linkv1.Operation) error {
	manifests, err := plan.DecodeManifests(op.GetApply().GetManifests())
	switch {
	case err != nil:
		return err
	case len(manifests) == 0 || len(manifests) > maxPreviewManifests:
		return fmt.Errorf("found %d manifests; specify between 1 and %d", len(manifests), maxPreviewManifests)
	}
	namespace, seen := op.GetApply().GetNamespace(), map[string]bool{}
	for _, manifest := range manifests {
		ref, key := manifest.Ref(), manifest.Ref()
		key.Namespace = cmp.Or(ref.Namespace, namespace)
		switch {
		case manifest.StringField("apiVersion") == "":
			return fmt.Errorf("%.300q has no apiVersion", ref)
		case ref.Name == "" && manifest.NestedObject("metadata").StringField("generateName") == "":
			return fmt.Errorf("a manifest of kind %.253q has no metadata.name", manifest.StringField("kind"))
		case namespace != "" && key.Namespace != namespace:
			return fmt.Errorf("%.300q is in namespace %.63q, not in %.63q; omit --namespace or change the manifest", ref,
				ref.Namespace, namespace)
		case ref.Name != "" && seen[key.Key()]:
			return fmt.Errorf("%.300q is defined more than once; remove one of the manifests", ref)
		}
		seen[key.Key()] = true
	}
	return annotations.ValidateOperations(op)
}
