package kube

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// appliedObject returns a live object whose last applied manifest is encoded as kubectl encodes it.
func appliedObject(t *testing.T, note, execution string) []byte {
	annotations := fmt.Sprintf(`"note":%q`, note+strings.Repeat(".", minSharedValueBytes))
	if execution != "" {
		annotations += `,"provenance.spinnaker.io/execution-id":"` + execution + `"`
	}
	manifest := `{"apiVersion":"v1","data":{"a":"\u003cp\u003e"},"kind":"ConfigMap","metadata":{"annotations":{` +
		annotations + "}}}\n"
	content, err := json.Marshal(decode(t, manifest).With(manifest, "metadata", "annotations", LastAppliedAnnotation))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestFingerprint_IgnoresProvenance(t *testing.T) {
	for _, decoder := range []*SharedDecoder{nil, {}} {
		fingerprint := func(note, execution string) Fingerprint {
			o, err := decoder.Decode(appliedObject(t, note, execution))
			if err != nil {
				t.Fatal(err)
			}
			return decoder.Fingerprint(o)
		}

		want := fingerprint("1", "")
		for _, execution := range []string{"A", "A", "B"} { // The second object shares its annotations.
			if got := fingerprint("1", execution); got != want {
				t.Errorf("execution %s: got %+v, want %+v", execution, got, want)
			}
		}
		if fingerprint("2", "A") == want {
			t.Error("the fingerprint ignores another annotation")
		}
	}
}
