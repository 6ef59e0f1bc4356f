package build

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestOperator_CopiesProgramAndHalyardFromImages(t *testing.T) {
	cache := newIsolatedCache(t)
	fakeDocker(t, `
image) echo "sha256:$5" ;;
create) echo "$2" ;;
cp) mkdir -p "$3/lib"
  test "$2" != first:/usr/local/bin || install /dev/null "$3/spinnaker-operator"
  test "$2" != second:/opt/halyard || touch "$3/lib/halyard-web-1.2.jar" ;;`)
	for prefix, image := range map[string]string{"FAIRLEAD_OPERATOR": "first", "FAIRLEAD_OPERATOR_HALYARD": "second"} {
		t.Setenv(prefix+"_HOME", "")
		t.Setenv(prefix+"_IMAGE", image)
	}
	program, halyard, err := cache.Operator(t.Context())
	must.NoError(t, err)
	if _, err := os.Stat(program); err != nil || halyard.Version != "1.2" {
		t.Errorf("got %v and %+v, want the program and Halyard 1.2", err, halyard)
	}
}

func TestOperator_IsMissingOnlyWithoutHome(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("FAIRLEAD_OPERATOR_IMAGE", "")
	t.Setenv("FAIRLEAD_OPERATOR_HOME", "")
	var missing *MissingError
	if _, _, err := (&Cache{}).Operator(t.Context()); !errors.As(err, &missing) || missing.Part != "operator" {
		t.Errorf("got %v, want a MissingError for operator", err)
	}
	t.Setenv("FAIRLEAD_OPERATOR_HOME", t.TempDir())
	_, _, err := (&Cache{}).Operator(t.Context())
	if err == nil || errors.As(err, &missing) || !strings.Contains(err.Error(), operatorProgram) {
		t.Errorf("got %v, want an error that names the program", err)
	}
}
