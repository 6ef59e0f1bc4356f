package hub

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/testenv"
)

const mebibyte = 1 << 20

// createLauncher creates a cgroup for each bridge, and returns a script that starts a bridge in its cgroup.
func (i *installation) createLauncher(bridges int) (string, error) {
	parent, err := currentCgroup()
	if err != nil {
		return "", err
	}
	prefix := "fairlead-bench-" + rand.Text()[:8] + "-"
	for n := range bridges {
		group, err := parent.createChild(prefix+bridgeName(n), i.bench.memoryMiB*mebibyte)
		if err != nil {
			return "", err
		}
		i.cgroups = append(i.cgroups, group)
		i.cleanups.Add(group.remove)
	}

	// A bridge's working directory has its name.
	const template = `#!/bin/sh
if [ -e %s ]; then export %s; fi
echo $$ >%s"${PWD##*/}"/cgroup.procs && exec %s "$@"
`
	script := fmt.Sprintf(template, shell.Quote(i.warmUpFile()), warmUpVariable,
		shell.Quote(parent.file(prefix)), shell.Quote(i.program(testenv.BridgeProgram)))
	launcher := filepath.Join(i.dir, "start-bridge")
	return launcher, os.WriteFile(launcher, []byte(script), 0o700)
}

func bridgeName(n int) string { return fmt.Sprintf("bridge-%d", n) }

// recordMemory records the highest peak of any bridge, and the OOM kills, since the last call.
func (i *installation) recordMemory(period string) (err error) {
	var residentMiB, chargedBytes, kills float64
	for n, group := range i.cgroups {
		killed, killsErr := group.oomKills()
		charged, peakErr := group.takePeakBytes()
		err = errors.Join(err, killsErr, peakErr)
		kills += killed
		chargedBytes = max(chargedBytes, charged)

		pid := i.env.Bridges[n].PID
		_, resident, residentErr := measurement.ResidentMemory(pid)
		if residentErr != nil {
			err = errors.Join(err, fmt.Errorf("%s is not running", bridgeName(n)))
			continue
		}
		residentMiB = max(residentMiB, resident)
		err = errors.Join(err, measurement.ResetPeakMemory(pid))
	}

	b := i.bench
	b.requireAtMost("peak resident memory of a bridge "+period, residentMiB, float64(b.memoryMiB), "MiB")
	b.record("peak of a bridge's cgroup "+period, chargedBytes/mebibyte, "MiB")
	b.requireAtMost("OOM kills "+period, kills-i.recordedKills, 0, "")
	i.recordedKills = kills
	return err
}

// checkOOMKills returns an error if a bridge has exceeded its limit since the last call of recordMemory.
func (i *installation) checkOOMKills() error {
	kills := 0.0
	for _, group := range i.cgroups {
		killed, err := group.oomKills()
		if err != nil {
			return err
		}
		kills += killed
	}
	if kills > i.recordedKills {
		return errors.New("a bridge exceeded its memory limit and was killed")
	}
	return nil
}
