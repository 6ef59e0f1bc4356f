package process

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// exitMainThreadVariable makes the test binary end its main thread, while its other threads keep running.
const exitMainThreadVariable = "PROCESS_TEST_EXIT_MAIN_THREAD"

// Only package initialization is certain to run on the main thread.
var _ = exitMainThreadIfRequested()

func exitMainThreadIfRequested() syscall.Errno {
	if os.Getenv(exitMainThreadVariable) == "" {
		return 0
	}
	time.AfterFunc(2*time.Minute, func() { os.Exit(0) })
	_, _, errno := syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
	return errno
}

func TestKill_WaitsForAllThreadsOfAnotherParentsChild(t *testing.T) {
	table, dir := newTestTable(t)
	binary, err := os.Executable()
	must.NoError(t, err)
	startProcess(t, table, dir, "parent", "/bin/sh", "-c",
		exitMainThreadVariable+`=1 "$0" & echo $! >pid; exec sleep 300`, binary)
	p := &Process{BootID: bootID(), mark: table.mark}
	must.Eventually(t, time.Minute, "the main thread has exited", func() bool {
		content, _ := os.ReadFile(filepath.Join(dir, "pid"))
		p.PID, _ = strconv.Atoi(strings.TrimSpace(string(content)))
		s, err := readStat(p.PID)
		p.StartTicks = s.startTicks
		return err == nil && s.state == 'Z'
	})
	if !p.Alive() {
		t.Error("a process with running threads is reported as exited")
	}
	must.NoError(t, p.Kill(t.Context()))
	if threads, _ := filepath.Glob("/proc/" + strconv.Itoa(p.PID) + "/task/*"); len(threads) > 1 {
		t.Errorf("%d threads remain after Kill", len(threads))
	}
}
