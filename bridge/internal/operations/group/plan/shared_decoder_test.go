package plan

import (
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
