package rollouts

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/cputime"
)

// This file reads the resource usage of the processes, and the bridge's metrics and profiles.

// profileSeconds is the length of one CPU profile.
const profileSeconds = 5

// usage is the resource usage since the processes started.
type usage struct {
	cpu           []processCPU
	peakBridgeMiB float64
}

type processCPU struct {
	name string
	pid  int
	used time.Duration
}

func (b *bench) sampleUsage() (u usage, err error) {
	u.cpu = []processCPU{
		{name: "the bridge", pid: b.env.Bridges[0].PID},
		{name: "MariaDB", pid: b.env.MySQL.PID},
		{name: "the simulator", pid: b.simulator.Process.Pid},
	}
	for i := range u.cpu {
		if u.cpu[i].used, err = cputime.Process(u.cpu[i].pid); err != nil {
			return u, err
		}
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.env.Bridges[0].PID))
	if err != nil {
		return u, err
	}
	peakKiB, err := valueAfter(string(status), "VmHWM:")
	u.peakBridgeMiB = peakKiB / 1024
	return u, err
}

// countRejectedOperations returns the number of operations that the bridge or an agent did not start.
func (b *bench) countRejectedOperations(ctx context.Context) (total float64, err error) {
	metrics, err := b.download(ctx, b.env.Bridges[0].Metrics)
	if err != nil {
		return 0, err
	}
	for _, series := range []string{
		`fairlead_bridge_operations_overloaded_total`,
		`fairlead_bridge_operations_ended_total{outcome="not_started"}`,
		`fairlead_bridge_operations_ended_total{outcome="absent"}`,
	} {
		n, err := valueAfter(string(metrics), series)
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

// valueAfter returns the number in the line of text whose first word is name.
func valueAfter(text, name string) (float64, error) {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == name {
			return strconv.ParseFloat(fields[1], 64)
		}
	}
	return 0, fmt.Errorf("the bridge does not report %s", name)
}

// writeProfiles writes consecutive CPU profiles of the bridge until stop is closed. "go tool pprof" merges them.
func (b *bench) writeProfiles(ctx context.Context, stop <-chan struct{}) error {
	if b.profileDir == "" {
		return nil
	}
	if err := os.MkdirAll(b.profileDir, 0o755); err != nil {
		return err
	}
	url := fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", b.env.Bridges[0].Admin, profileSeconds)
	for n := 0; ; n++ {
		profile, err := b.download(ctx, url)
		if err == nil {
			err = os.WriteFile(filepath.Join(b.profileDir, fmt.Sprintf("bridge-%03d.cpu", n)), profile, 0o600)
		}
		if err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		default:
		}
	}
}

// download reads a page from the bridge, with the admin token.
func (b *bench) download(ctx context.Context, url string) ([]byte, error) {
	token, err := os.ReadFile(b.env.Bridges[0].AdminTokenFile)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", url, response.Status)
	}
	return io.ReadAll(response.Body)
}
