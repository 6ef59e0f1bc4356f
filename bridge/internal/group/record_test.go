package group

import (
	"reflect"
	"strings"
	"testing"
)

func TestDecryptJSON_ReadsCompressedAndPlainDetail(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		g, want := w.groups(), rolloutDetail{ClaimedObjects: map[string]string{"web": strings.Repeat("x", 1000)}}
		compressed, err := g.encryptDetail("id", want)
		if err != nil {
			t.Fatal(err)
		}
		plain, err := g.encryptJSON("id", want)
		if err != nil || len(compressed) >= len(plain) {
			t.Fatalf("the detail has %d bytes, and %d without compression (%v)", len(compressed), len(plain), err)
		}
		for _, stored := range [][]byte{compressed, plain} {
			var got rolloutDetail
			if err := g.decryptJSON("id", stored, &got); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%d bytes were read as %+v (%v)", len(stored), got, err)
			}
		}
	})
}
