package diff

import (
	"errors"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestApplyJSONPatch_LimitsCopies(t *testing.T) {
	patch := func(from string, count int) []byte {
		operation := `{"op":"copy","from":"` + from + `","path":"/a/-"},`
		return []byte("[" + strings.Repeat(operation, count) + `{"op":"add","path":"/b","value":2}]`)
	}
	got, err := ApplyJSONPatch([]byte(`{"a":[1]}`), patch("/a/0", 5))
	must.NoError(t, err)
	if want := `{"a":[1,1,1,1,1,1],"b":2}`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}

	if _, err := ApplyJSONPatch([]byte(`{"a":[1]}`), patch("/a", 24)); !errors.Is(err, errPatchTooLarge) {
		t.Errorf("got %v, want %v", err, errPatchTooLarge)
	}
}
