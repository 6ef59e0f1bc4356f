package bridgetest

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
)

// programStopTimeout is how long a program may take to exit after SIGTERM, before it is killed.
const programStopTimeout = 35 * time.Second

// RunProgram starts a bridge binary, such as that of a release, with a configuration like that of NewConfig.
func RunProgram(t testing.TB, program, dsn string) *Bridge {
	t.Helper()
	content, file := newConfigYAML(t, dsn), filepath.Join(t.TempDir(), "fairlead-bridge.yml")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	log := &logbuffer.Buffer{}
	return start(t, parseConfig(t, content), log, func(ctx context.Context) error {
		command := exec.CommandContext(ctx, program, "--config", file)
		command.Stderr = io.MultiWriter(t.Output(), log)
		command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
		command.WaitDelay = programStopTimeout
		if err := command.Run(); !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	})
}
