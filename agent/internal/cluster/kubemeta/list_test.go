package kubemeta

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// encodedLists returns the same list in both encodings, as the API server's own serializers write it.
func encodedLists(t *testing.T) map[string][]byte {
	t.Helper()
	list := &metav1.PartialObjectMetadataList{
		TypeMeta: metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadataList"},
		ListMeta: metav1.ListMeta{ResourceVersion: "42", Continue: "next"},
		Items: []metav1.PartialObjectMetadata{
			{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", UID: "u1", ResourceVersion: "7",
				Generation: 3, Annotations: map[string]string{"note": strings.Repeat("x", 5000)}}},
			{ObjectMeta: metav1.ObjectMeta{Name: "node", UID: "u2", ResourceVersion: "9"}},
		},
	}
	asJSON, err := json.Marshal(list)
	must.NoError(t, err)
	asProtobuf, err := runtime.Encode(protobuf.NewSerializer(nil, nil), list)
	must.NoError(t, err)
	return map[string][]byte{"JSON": asJSON, "protobuf": asProtobuf}
}

func TestReadList_ReadsBothEncodings(t *testing.T) {
	want := []Item{{"shop", "web", "u1", "7"}, {"", "node", "u2", "9"}}
	for encoding, body := range encodedLists(t) {
		var items []Item
		page, err := ReadList(iotest.OneByteReader(bytes.NewReader(body)), func(i Item) { items = append(items, i) })
		if err != nil || page != (Page{"42", "next"}) || !slices.Equal(items, want) {
			t.Errorf("%s: got %v, %v, %v", encoding, page, items, err)
		}
	}
}

func TestReadList_RejectsTruncatedResponse(t *testing.T) {
	for encoding, body := range encodedLists(t) {
		for size := range len(body) {
			count := 0
			if _, err := ReadList(bytes.NewReader(body[:size]), func(Item) { count++ }); err == nil && count < 2 {
				t.Fatalf("%s: the first %d of %d bytes count as a complete list", encoding, size, len(body))
			}
		}
	}
}

func TestReadList_RejectsOversizedItem(t *testing.T) {
	body := protowire.AppendTag([]byte(protobufPrefix), unknownRawField, protowire.BytesType)
	body = protowire.AppendVarint(body, 1<<40)
	body = protowire.AppendTag(body, listItemsField, protowire.BytesType)
	body = protowire.AppendVarint(body, limits.ObjectBytes+1)
	if _, err := ReadList(bytes.NewReader(body), func(Item) {}); !errors.Is(err, kubejson.ErrTooLarge) {
		t.Errorf("got %v, want %v", err, kubejson.ErrTooLarge)
	}
}

func TestDecodeListField_RejectsMalformedValue(t *testing.T) {
	for _, field := range []protowire.Number{listMetadataField, listItemsField} {
		onItem := func(item Item) { t.Errorf("got the item %v", item) }
		if err := decodeListField(field, []byte{0xff}, &Page{}, onItem); !errors.Is(err, errInvalidProtobuf) {
			t.Errorf("field %d: got %v, want %v", field, err, errInvalidProtobuf)
		}
	}
}
