package install

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// sidecarWaitCanceler is a log that ends the wait for the bridges as soon as it begins.
type sidecarWaitCanceler struct{ cancel context.CancelFunc }

func (c sidecarWaitCanceler) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "Waiting for the bridges") {
		c.cancel()
	}
	return len(line), nil
}

func TestApply_FailsUnlessEverySidecarHasStarted(t *testing.T) {
	const starting = `{"problems": ["no database"], "findings": [{"check": "bridge-started"}]}`
	for secondBridge, want := range map[string]string{
		`echo '{"findings": [{"check": "agents"}]}'`: "<nil>",
		`echo '` + starting + `'`:                    "the bridge in pod second has not started: no database",
		`echo 'wrong key' >&2; exit 3`:               "wrong key",
		`echo unknown`:                               "cannot read the status of the bridge in pod second",
	} {
		out := run(t, detect.Options{BasePath: releasedBase})
		fakeCommands(t, map[string]string{
			"kubectl":  `case "$*" in *"get pods"*) echo first second; esac`,
			"fairlead": `case "$*" in *"--bridge-pod second"*) ` + secondBridge + `;; *) echo {}; esac`,
		})
		a := applier{out.Result, "fairlead", io.Discard}
		expectContains(t, fmt.Sprint(a.checkSidecars(t.Context())), want)
		if want != "<nil>" {
			ctx, cancel := context.WithCancel(t.Context())
			err := out.Apply(ctx, "fairlead", sidecarWaitCanceler{cancel})
			cancel()
			expectContains(t, fmt.Sprint(err), "the installation is incomplete")
		}
	}
}

func TestApply_WarnsIfItMayNotCheckTheSidecars(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase})
	fakeCommands(t, map[string]string{
		"kubectl": `case "$*" in
*"get pods"*) echo first;;
*status.allowed*) read -r header; read -r spec; case "$spec" in *exec*) printf false;; *) printf true;; esac;;
esac`,
		"fairlead": `echo forbidden >&2; exit 3`,
	})
	var log strings.Builder
	a := applier{out.Result, "fairlead", &log}
	must.NoError(t, a.waitForSidecars(must.Context(t, 10*time.Second)))
	expectContains(t, log.String(), "Warning: the bridges were not checked")
}
