package labels_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/labels"
)

func TestValidate_RejectsInvalidLabels(t *testing.T) {
	if err := labels.Validate(map[string]string{"team": "a", "env": ""}); err != nil {
		t.Error(err)
	}
	for name, value := range map[string]string{"": "a", "a=b": "c", "a b": "c", "long": strings.Repeat("x", 256)} {
		if err := labels.Validate(map[string]string{name: value}); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}
