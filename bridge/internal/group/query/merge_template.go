package query

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// listMerger returns the function that merges the lists of a group's members.
//
// If the group enables substitution, the last applied manifest of a versioned object is first replaced with its
// template, or removed if the member's values have changed. Clouddriver therefore reuses a version only if that version
// is still correct in every member that has it.
func (q *Reader) listMerger(ctx context.Context, spec *groupspec.Spec) func([]member.Result) ([]byte, error) {
	if !spec.Substitute {
		return mergeLists
	}
	return func(results []member.Result) (_ []byte, err error) {
		results = slices.Clone(results)
		for i, a := range results {
			if !substitution.MayHaveTemplate(a.Output) {
				continue
			}
			if results[i].Output, err = listWithTemplates(a.Output,
				q.Directory.LookupFor(ctx, spec, a.Member)); err != nil {
				return nil, fmt.Errorf("%s: %w", a.Member, err)
			}
		}
		return mergeLists(results)
	}
}

// listWithTemplates replaces or removes the last applied manifests in one member's list.
func listWithTemplates(content []byte, lookup substitution.Lookup) ([]byte, error) {
	var list struct{ Items []json.RawMessage }
	if err := json.Unmarshal(content, &list); err != nil {
		return nil, fmt.Errorf("the response is not a list: %w", err)
	}
	for i, item := range list.Items {
		if !substitution.MayHaveTemplate(item) {
			continue
		}
		o, _ := plan.Decode(item) // mergeLists reports an item that is not an object.
		applied := o.LastApplied()
		if applied == nil || !o.IsVersioned() {
			continue
		}
		annotations := o.NestedObject("metadata", "annotations")
		delete(annotations, plan.LastAppliedAnnotation)
		if template, isCurrent := substitution.RecoverTemplate(applied, lookup); isCurrent {
			encoded, err := json.Marshal(template)
			if err != nil {
				return nil, err
			}
			annotations[plan.LastAppliedAnnotation] = string(encoded)
		}
		var err error
		if list.Items[i], err = plan.EncodeJSON(o); err != nil {
			return nil, err
		}
	}
	return plan.EncodeList(list.Items)
}
