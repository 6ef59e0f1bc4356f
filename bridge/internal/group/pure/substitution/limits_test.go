package substitution

import (
	"errors"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRender_LimitsSizeOfOneMember(t *testing.T) {
	manifest := `{"kind":"Widget","spec":"` + strings.Repeat("((fairlead.values.a))", maxPlaceholders) + `"}`
	template, err := parse(t, apply(strings.Repeat(manifest, 20)))
	must.NoError(t, err)

	spec := newSpec()
	spec.Values["a"] = strings.Repeat("x", 4096)
	if _, err := template.Render(ForMember(spec, "a", nil)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want %v", err, ErrTooLarge)
	}
}

func TestParse_LimitsPathOfPlaceholder(t *testing.T) {
	_, err := parse(t, apply(`{"kind":"Widget","`+strings.Repeat("k", 1e5)+`":"((fairlead.account))"}`))
	if err == nil || !strings.Contains(err.Error(), "path exceeds") {
		t.Errorf("got %v, want an error about the path", err)
	}
}
