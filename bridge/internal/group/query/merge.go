package query

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file merges the successful responses of one or more members into the response of their group.

// mergeLists returns the union of the members' lists, with one item for each object.
//
// If an object's content differs between members, its item has no last-applied annotation. Clouddriver reuses a version
// whose annotation equals the new manifest, so removing the annotation makes Clouddriver create a new version.
func mergeLists(results []member.Result) ([]byte, error) {
	type entry struct {
		index       int
		lastApplied string
		conflict    bool
	}
	entries, items := map[string]*entry{}, []json.RawMessage{}
	for _, a := range results {
		var list struct{ Items []json.RawMessage }
		if err := json.Unmarshal(a.Output, &list); err != nil {
			return nil, fmt.Errorf("%s: the response is not a list: %w", a.Member, err)
		}
		for _, item := range list.Items {
			var o struct {
				APIVersion, Kind string
				Metadata         struct {
					Name, Namespace string
					Annotations     map[string]string
				}
			}
			if err := json.Unmarshal(item, &o); err != nil {
				return nil, fmt.Errorf("%s: a list item is not a JSON object: %w", a.Member, err)
			}
			key := strings.Join([]string{o.APIVersion, o.Kind, o.Metadata.Namespace, o.Metadata.Name}, "/")
			lastApplied := o.Metadata.Annotations[plan.LastAppliedAnnotation]
			e, found := entries[key]
			switch {
			case !found:
				entries[key] = &entry{index: len(items), lastApplied: lastApplied}
				items = append(items, item)
			case !e.conflict && !plan.EqualIgnoringMetadata(e.lastApplied, lastApplied):
				e.conflict = true
				fallthrough
			case e.conflict:
				merged, err := withoutLastApplied(items[e.index], item)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", a.Member, err)
				}
				items[e.index] = merged
			}
		}
	}
	return plan.EncodeList(items)
}

// withoutLastApplied picks one of two items and returns it without its last-applied annotation. It prefers a versioned
// item, so that Clouddriver does not reuse the version number.
func withoutLastApplied(first, second json.RawMessage) (json.RawMessage, error) {
	o, err := plan.Decode(first)
	if other, _ := plan.Decode(second); err == nil && !o.IsVersioned() && other.IsVersioned() {
		o = other
	}
	if err != nil {
		return nil, err
	}
	delete(o.NestedObject("metadata", "annotations"), plan.LastAppliedAnnotation)
	return plan.EncodeJSON(o)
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
