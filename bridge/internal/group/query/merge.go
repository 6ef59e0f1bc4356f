package query

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// This file merges the successful responses of one or more members into the response of their group.

// visitItems calls visit with each item of the members' lists. It decodes only one item at a time.
func visitItems(results []member.Result, visit func(account string, item kube.Object)) error {
	for _, a := range results {
		var list struct{ Items []json.RawMessage }
		if err := json.Unmarshal(a.Output, &list); err != nil {
			return fmt.Errorf("%s: the response is not a list: %w", a.Member, err)
		}
		for _, content := range list.Items {
			item, err := kube.Decode(content)
			if err != nil || item == nil {
				return fmt.Errorf("%s: a list item is not a JSON object", a.Member)
			}
			visit(a.Member, item)
		}
	}
	return nil
}

// mergeLists returns the result of mergeItems as a list.
func (q *Reader) mergeLists(ctx context.Context, spec *groupspec.Spec, results []member.Result) ([]byte, error) {
	items, err := q.mergeItems(ctx, spec, results)
	if err != nil {
		return nil, err
	}
	return kube.EncodeList(items)
}

// mergeItems returns the union of the members' lists, with one item for each object.
//
// If an object's content differs between members, its item has no last-applied annotation. Clouddriver reuses a version
// whose annotation equals the new manifest, so removing the annotation makes Clouddriver create a new version.
func (q *Reader) mergeItems(ctx context.Context, spec *groupspec.Spec, results []member.Result) ([]kube.Object, error) {
	indexes, items := map[string]int{}, []kube.Object{}
	err := visitItems(results, func(account string, item kube.Object) {
		if spec.Substitute && item.IsVersioned() &&
			substitution.MayHaveTemplate([]byte(item.Annotation(kube.LastAppliedAnnotation))) {
			restoreTemplate(item, q.Directory.LookupFor(ctx, spec, account))
		}
		key := item.StringField("apiVersion") + "/" + item.Ref().Key()
		i, found := indexes[key]
		if !found {
			indexes[key], items = len(items), append(items, item)
			return
		}
		if !kube.EqualIgnoringMetadata(items[i].Annotation(kube.LastAppliedAnnotation),
			item.Annotation(kube.LastAppliedAnnotation)) {
			delete(item.NestedObject("metadata", "annotations"), kube.LastAppliedAnnotation)
			delete(items[i].NestedObject("metadata", "annotations"), kube.LastAppliedAnnotation)
		}
		if !items[i].IsVersioned() && item.IsVersioned() { // Clouddriver must not reuse the version number.
			items[i], item = item, items[i]
		}
		// Clouddriver sorts versions by age. A version does not become the newest because one member got it late.
		kept := items[i].NestedObject("metadata")
		created := item.NestedObject("metadata").StringField("creationTimestamp")
		if created < kept.StringField("creationTimestamp") {
			kept["creationTimestamp"] = created
		}
	})
	return items, err
}

// restoreTemplate replaces the last applied manifest of a version with its template, or removes it if the member's
// values have changed. Clouddriver therefore reuses a version only if it is still correct in every member that has it.
func restoreTemplate(o kube.Object, lookup substitution.Lookup) {
	applied := o.LastApplied()
	if applied == nil {
		return
	}
	template, isCurrent := substitution.RecoverTemplate(applied, lookup)
	annotations := o.NestedObject("metadata", "annotations")
	delete(annotations, kube.LastAppliedAnnotation)
	if encoded, err := json.Marshal(template); isCurrent && err == nil {
		annotations[kube.LastAppliedAnnotation] = string(encoded)
	}
}

// joinLogs returns the logs of all members that have any, each under the member's name.
func joinLogs(results []member.Result) ([]byte, error) {
	var all bytes.Buffer
	for _, a := range results {
		if len(a.Output) > 0 {
			fmt.Fprintf(&all, "==> %s <==\n%s\n", a.Member, bytes.TrimSuffix(a.Output, []byte("\n")))
		}
	}
	return all.Bytes(), nil
}

// joinTables returns the tables of all members, in the format of the admin API's ExecuteRequest.table.
func joinTables(results []member.Result) (all []byte, _ error) {
	for _, a := range results {
		header, _ := kube.EncodeJSON(map[string]any{"member": a.Member}) // A string can always be encoded.
		all = fmt.Appendf(all, "%s\n%s", header, a.Output)
	}
	return all, nil
}

// commonRevisions returns the members' revision history, or an error if their histories differ. The caller selects a
// revision by number, so a number must mean the same revision in every member.
func commonRevisions(results []member.Result) ([]byte, error) {
	for _, a := range results {
		if !bytes.Equal(a.Output, results[0].Output) {
			return nil, fmt.Errorf("%s and %s have different revisions; roll back the member accounts directly",
				results[0].Member, a.Member)
		}
	}
	return results[0].Output, nil
}
