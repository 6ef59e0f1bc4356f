package rollback

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

func expectRoundTrip[T any](t *testing.T, want []T) {
	t.Helper()
	codec := NewCodec()
	content, err := codec.Encode(want)
	if err != nil {
		t.Fatal(err)
	}
	var got []T
	if err := codec.Decode(content, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
}

func TestCodec_KeepsEntriesAndOutcomes(t *testing.T) {
	ref, object := kube.Ref{Kind: "configMap", Name: "a"}, json.RawMessage(`{"data": {"page": "<p>\"a\"</p>"}}`)
	expectRoundTrip(t, []Entry{})
	expectRoundTrip(t, []Entry{
		{Ref: ref, Before: object, IsUncertain: true, Intent: Intent{Manifest: json.RawMessage(`{}`), Applies: true}},
		{Ref: ref},
		{Before: object},
	})
	expectRoundTrip(t, []Outcome{{Ref: ref, IsUnchanged: true}, {Ref: ref, After: object}, {After: object}})
}
