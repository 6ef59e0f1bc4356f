package kube

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// deploymentWithImage returns a Deployment whose pod template is large enough to be shared.
func deploymentWithImage(uid, image string) string {
	return fmt.Sprintf(`{"metadata":{"uid":%q},"spec":{"template": {"args":[%q],"image":%q},"replicas":2}}`, uid,
		strings.Repeat("x", minSharedValueBytes), image)
}

func TestSharedDecoder_AgreesWithDecodeAfterEveryEdit(t *testing.T) {
	sample := deploymentWithImage("a", "web:1")
	for i := range len(sample) {
		decoder := &SharedDecoder{}
		for _, text := range []string{sample, sample[:i], sample[:i] + sample[i+1:], sample[:i] + "}" + sample[i:]} {
			want, wantErr := Decode([]byte(text))
			if !json.Valid([]byte(text)) { // Decode ignores text after the object.
				want, wantErr = nil, errInvalidManifest
			}
			if got, err := decoder.Decode([]byte(text)); !reflect.DeepEqual(got, want) ||
				(err == nil) != (wantErr == nil) {
				t.Fatalf("%s: got %v (%v), want %v (%v)", text, got, err, want, wantErr)
			}
		}
	}
}

func TestSharedDecoder_SharesEqualTemplatesWithinLimit(t *testing.T) {
	decoder := &SharedDecoder{}
	template := func(uid string, image int) reflect.Value {
		o, err := decoder.Decode([]byte(deploymentWithImage(uid, fmt.Sprint(image))))
		if err != nil || o.NestedObject("spec", "template")["image"] != fmt.Sprint(image) {
			t.Fatalf("image %d: got %v (%v)", image, o, err)
		}
		return reflect.ValueOf(o.NestedObject("spec", "template"))
	}
	for image := range maxSharedValues + 2 {
		template("a", image)
		isShared := template("b", image).Pointer() == template("c", image).Pointer()
		if want := image < maxSharedValues; isShared != want {
			t.Errorf("image %d: shared is %v, want %v", image, isShared, want)
		}
	}
}

func TestSharedDecoder_FingerprintsDoNotDependOnSharing(t *testing.T) {
	decoder, padding := &SharedDecoder{}, strings.Repeat("<x>", minSharedValueBytes)
	for _, kind := range []string{"Deployment", "ConfigMap", "Service"} {
		for i := range 12 { // Each image and each note occurs several times, so most objects share them.
			text := fmt.Sprintf(`{"apiVersion":"apps/v1","kind":%q,"metadata":{"uid":"%d","annotations":{"z":%q,`+
				`"note":"%d","deployment.kubernetes.io/revision":"2"}},"spec":{"replicas":%[2]d,`+
				`"template":{"image":"web:%[5]d", "args":[%[3]q]}}}`, kind, i, padding, i%2, i%3)
			shared, err := decoder.Decode([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			alone, _ := Decode([]byte(text))
			if got, want := decoder.Fingerprint(shared), alone.Fingerprint(); got != want {
				t.Errorf("%s %d: got %+v, want %+v", kind, i, got, want)
			}
			if got, want := decoder.ContentFingerprint(shared), alone.ContentFingerprint(); got != want {
				t.Errorf("%s %d: got content %+v, want %+v", kind, i, got, want)
			}
			if !reflect.DeepEqual(shared, alone) {
				t.Errorf("%s %d: the fingerprints modified the object", kind, i)
			}
		}
	}
}
