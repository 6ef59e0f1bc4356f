package matrix

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSelect_ReturnsLastEntryUnlessFull(t *testing.T) {
	releases := []string{"1.38", "2026.2", "2026.3"}
	for _, c := range []struct {
		value     string
		all, want []string
	}{
		{"", nil, nil},
		{"", releases[:1], releases[:1]},
		{"", releases, []string{"2026.3"}},
		{"full", releases, releases},
	} {
		t.Setenv(Variable, c.value)
		if got := Select(t, c.all); !slices.Equal(got, c.want) {
			t.Errorf("%s=%q: Select(%v) = %v, want %v", Variable, c.value, c.all, got, c.want)
		}
		if got, want := Full(), c.value == "full"; got != want {
			t.Errorf("%s=%q: Full() = %v, want %v", Variable, c.value, got, want)
		}
	}
}

// fatalRecorder records the message of Fatal instead of ending the test.
type fatalRecorder struct {
	testing.TB

	message string
}

func (r *fatalRecorder) Fatal(args ...any) { r.message = fmt.Sprint(args...) }

func TestSelect_RejectsInvalidValue(t *testing.T) {
	t.Setenv(Variable, "all")
	recorder := &fatalRecorder{TB: t}
	Select(recorder, []string{"1.38"})
	if !strings.Contains(recorder.message, Variable) {
		t.Errorf("Select failed with %q, want a message that names the variable", recorder.message)
	}
}

func TestFull_PanicsOnInvalidValue(t *testing.T) {
	t.Setenv(Variable, "all")
	defer func() {
		if recover() == nil {
			t.Error("Full accepted an invalid value")
		}
	}()
	Full()
}
