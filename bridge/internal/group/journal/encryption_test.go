package journal

import (
	"reflect"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestDecryptJSON_ReadsCompressedAndPlainDetail(t *testing.T) {
	j := New(nil, plainEncrypter{}, "bridge", prometheus.NewRegistry())
	want := Detail{WriteSet: map[string]string{"web": strings.Repeat("x", 1000)}}
	compressed, err := j.EncryptDetail("id", want)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := j.EncryptJSON("id", want)
	if err != nil || len(compressed) >= len(plain) {
		t.Fatalf("the detail has %d bytes, and %d without compression (%v)", len(compressed), len(plain), err)
	}
	for _, stored := range [][]byte{compressed, plain} {
		var got Detail
		if err := j.decryptJSON("id", stored, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%d bytes were read as %+v (%v)", len(stored), got, err)
		}
	}
}

// plainEncrypter is a fake that leaves its input unchanged.
type plainEncrypter struct{}

func (plainEncrypter) Encrypt(_ string, b []byte) ([]byte, error) { return b, nil }

func (plainEncrypter) Decrypt(_ string, b []byte) ([]byte, error) { return b, nil }
