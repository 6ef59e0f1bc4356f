package build

import (
	"errors"
	"strings"
	"testing"
)

func TestGate_MissingWithoutHome(t *testing.T) {
	t.Setenv(gateHomeVariable, "")
	_, err := Gate()
	var missing *MissingError
	if !errors.As(err, &missing) || missing.Part != "gate" || !strings.Contains(err.Error(), gateHomeVariable) {
		t.Errorf("got %v, want a MissingError that names %s", err, gateHomeVariable)
	}
}

func TestGate_WrongHomeIsErrorAndNotSkip(t *testing.T) {
	t.Setenv(gateHomeVariable, t.TempDir())
	_, err := Gate()
	var missing *MissingError
	if err == nil || errors.As(err, &missing) || !strings.Contains(err.Error(), "lib/gate-web*.jar") {
		t.Errorf("got %v, want an error that names the jar", err)
	}
}
