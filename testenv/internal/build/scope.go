package build

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

// ScopeVariable selects the Scope of tests: empty, "basic" or "1".
const ScopeVariable = "FAIRLEAD_TEST_SETUP"

// DeferredPart is the Part of the MissingError for a test that make test leaves to make ci.
const DeferredPart = "make ci"

// Scope limits what a process may set up. The limit does not depend on what the cache already has, so a command runs
// the same tests before and after another one has filled it.
type Scope int

const (
	// FullScope allows everything. Programs other than tests always have it.
	FullScope Scope = iota
	// BasicScope belongs to make test. It allows the current programs, the plugin, Spinnaker and the default database.
	BasicScope
	// InstalledScope belongs to a plain go test. It allows only programs that the machine already has.
	InstalledScope
)

func currentScope() (Scope, error) {
	if !testing.Testing() {
		return FullScope, nil
	}
	switch value := os.Getenv(ScopeVariable); value {
	case "":
		return InstalledScope, nil
	case "basic":
		return BasicScope, nil
	case "1":
		return FullScope, nil
	default:
		return 0, fmt.Errorf("invalid %s %q: set it to 1 or basic, or unset it", ScopeVariable, value)
	}
}

// RequireSetup returns a MissingError in a plain go test. subject is what the caller would build, download or start.
func (s Scope) RequireSetup(subject string) error {
	if s != InstalledScope {
		return nil
	}
	return &MissingError{
		Part:  "setup",
		Text:  "a plain go test does not set up " + subject,
		Cause: errors.New(`run "` + ScopeVariable + `=1 go test -timeout 0" in this package`),
	}
}

// DeferToCI returns a MissingError in make test, which does not provide subject.
func (s Scope) DeferToCI(subject string) error {
	if s != BasicScope {
		return nil
	}
	return &MissingError{
		Part:  DeferredPart,
		Text:  "make test does not set up " + subject,
		Cause: errors.New(`run "make ci"`),
	}
}

// RequireFull returns a MissingError unless the scope is FullScope.
func (s Scope) RequireFull(subject string) error {
	if err := s.RequireSetup(subject); err != nil {
		return err
	}
	return s.DeferToCI(subject)
}

func (s Scope) requireProgram(p Program) error {
	if isThirdParty := p.Module != ""; isThirdParty {
		return s.RequireFull(p.Name)
	}
	return s.RequireSetup(p.Name)
}
