package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
)

const mebibyte = 1 << 20

// processes returns the process IDs of each component. The fakes include the benchmark's clients.
func (b *bench) processes() map[string][]int {
	e := b.env
	pids := map[string][]int{
		"clouddriver": {e.Clouddriver.PID}, "gate": {e.Gate.PID}, "fiat": {e.Fiat.PID}, "orca": {e.Orca.PID},
		"front50": {e.Front50.PID}, "database": {e.MySQL.PID}, "bridge-0": {e.Bridges[0].PID},
		"bridge-1": {e.Bridges[1].PID}, "fakes": {os.Getpid(), e.Network.PID},
	}
	if !b.isDisconnected {
		pids["stubs"] = []int{b.stubs.PID()}
	}
	for _, agent := range e.Agents {
		pids["agents"] = append(pids["agents"], agent.PID)
	}
	return pids
}

func (b *bench) cpuSeconds() map[string]float64 {
	seconds := map[string]float64{}
	for name, pids := range b.processes() {
		for _, pid := range pids {
			seconds[name] += measurement.CPUSeconds(pid)
		}
	}
	seconds["database"] = testenv.DatabaseCPUTime(b.env.MySQL.PID).Seconds()
	return seconds
}

// trackCPU returns a function that prints the CPU time that each component has used since this call.
func (b *bench) trackCPU(activity string) (record func()) {
	began, before := time.Now(), b.cpuSeconds()
	return func() {
		used := b.cpuSeconds()
		for name := range used {
			used[name] = max(used[name]-before[name], 0) // A killed process reports no time.
		}
		b.Logf("CPU seconds in %.0f s of %s: %s", time.Since(began).Seconds(), activity, formatUsage("%s %.1f", used))
	}
}

func formatUsage(format string, values map[string]float64) string {
	var parts []string
	total := 0.0
	for _, name := range slices.Sorted(maps.Keys(values)) {
		parts, total = append(parts, fmt.Sprintf(format, name, values[name])), total+values[name]
	}
	return strings.Join(append(parts, fmt.Sprintf(format, "total", total)), ", ")
}

// measureUsage records the memory and disk space in use, and the size of the account list.
func (b *bench) measureUsage(ctx context.Context) error {
	list, err := b.accountsRequest("/credentials?expand=true").send(ctx, b.env.REST())
	if err == nil {
		b.record(fmt.Sprintf("/credentials?expand=true (%.0f ms)", list.milliseconds), float64(list.bytes)/1000, "kB")
	}
	return errors.Join(err, b.measureHeap(ctx), b.measureDisk(ctx), b.measureMemory())
}

func (b *bench) measureMemory() error {
	resident, peaks := map[string]float64{}, map[string]float64{}
	for name, pids := range b.processes() {
		for _, pid := range pids {
			now, peak, err := measurement.ResidentMemory(pid)
			if err != nil {
				return fmt.Errorf("read the memory of %s: %w", name, err)
			}
			resident[name] += now
			peaks[name] = max(peaks[name], peak)
		}
	}
	b.Logf("resident MiB: %s", formatUsage("%s %.0f", resident))
	b.results.bridgeMemory = max(b.results.bridgeMemory, peaks["bridge-0"], peaks["bridge-1"])
	b.record("peak memory of a bridge", b.results.bridgeMemory, "MiB")
	return nil
}

var histogramTotal = regexp.MustCompile(`(?m)^Total +\d+ +(\d+)`)

// measureHeap records the size of Clouddriver's live objects. A class histogram collects and counts in the same pause,
// so it excludes later allocations.
func (b *bench) measureHeap(ctx context.Context) error {
	b.results.heap = 0
	pid := strconv.Itoa(b.env.Clouddriver.PID)
	java, err := os.Readlink("/proc/" + pid + "/exe")
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, filepath.Join(filepath.Dir(java), "jcmd"), pid, "GC.class_histogram").Output()
	total := histogramTotal.FindSubmatch(out)
	if total == nil {
		return errors.Join(fmt.Errorf("jcmd printed no class histogram: %.200s", out), err)
	}
	bytes, err := strconv.ParseFloat(string(total[1]), 64)
	if err != nil {
		return err
	}
	b.results.heap = bytes / mebibyte
	b.record("Clouddriver heap after a full collection", b.results.heap, "MiB")
	return nil
}

func (b *bench) measureDisk(ctx context.Context) error {
	bytes, err := b.diskBytes(ctx)
	if err == nil {
		b.record(fmt.Sprintf("disk for %d resources", b.clusters.Resources), bytes/mebibyte, "MiB")
	}
	return err
}

// diskBytes returns the size of Clouddriver's database, without the server's logs.
func (b *bench) diskBytes(ctx context.Context) (bytes float64, err error) {
	query := "SELECT SUM(file_size) FROM information_schema.innodb_sys_tablespaces WHERE name LIKE 'clouddriver/%'"
	switch testenv.DefaultDatabase() {
	case testenv.MySQLDatabase:
		query = strings.Replace(query, "_sys", "", 1)
	case testenv.PostgresDatabase:
		query = "SELECT pg_database_size(current_database())"
	}
	err = b.db.QueryRowContext(ctx, query).Scan(&bytes)
	return bytes, err
}
