package rolloutview

import (
	"reflect"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestFoldBySummary_KeepsDetailsUnlessTheyDiffer(t *testing.T) {
	got := FoldBySummary([]*adminv1.Rollout_Member{
		{Account: "a", State: "failed", Reason: "pod web-1: crash loop", Summary: "crash loop"},
		{Account: "b", State: "failed", Reason: "pod web-2: out of memory", Summary: "out of memory"},
		{Account: "c", State: "failed", Reason: "pod web-3: crash loop", Summary: "crash loop"},
		{Account: "d", State: "progressing", Reason: "pod web-4: crash loop", Summary: "crash loop"},
	})
	want := []MemberSet{
		{State: "failed", Reason: "crash loop", Names: []string{"a", "c"}},
		{State: "failed", Reason: "pod web-2: out of memory", Names: []string{"b"}},
		{State: "progressing", Reason: "pod web-4: crash loop", Names: []string{"d"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
