package wallclock_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/wallclock"
)

const tells = "FAIRLEAD_TEST_TELLS_TIME"

func TestMain(m *testing.M) {
	if os.Getenv(tells) != "" {
		tellTime()
		return
	}
	goleak.VerifyTestMain(m)
}

// tellTime answers each line with the time, in seconds since 1970 and by the monotonic clock since its start, while
// other threads ask for it all the time.
func tellTime() {
	began := time.Now()
	for range 4 {
		go func() {
			for {
				_ = time.Now()
			}
		}()
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		now := time.Now()
		fmt.Println(now.Unix(), now.Sub(began).Milliseconds())
	}
}

func TestAProcessSeesAnotherWallClockAndTheSameMonotonicOne(t *testing.T) {
	other := exec.CommandContext(t.Context(), os.Args[0])
	other.Env = append(os.Environ(), tells+"=1", "GOMAXPROCS=4")
	in, err := other.StdinPipe()
	must.NoError(t, err)
	out, err := other.StdoutPipe()
	must.NoError(t, err)
	must.NoError(t, other.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = other.Wait()
	})
	answers := bufio.NewReader(out)
	ask := func() (wall time.Time, mono time.Duration) {
		t.Helper()
		_, err := io.WriteString(in, "\n")
		must.NoError(t, err)
		text, err := answers.ReadString('\n')
		must.NoError(t, err)
		seconds, milliseconds, _ := strings.Cut(strings.TrimSpace(text), " ")
		s, err := strconv.ParseInt(seconds, 10, 64)
		must.NoError(t, err)
		ms, err := strconv.ParseInt(milliseconds, 10, 64)
		must.NoError(t, err)
		return time.Unix(s, 0), time.Duration(ms) * time.Millisecond
	}
	began := time.Now()
	_, first := ask()
	for _, d := range []time.Duration{10 * time.Minute, -10 * time.Minute, 24 * time.Hour, 0} {
		err := wallclock.Shift(other.Process.Pid, d)
		if errors.Is(err, errors.ErrUnsupported) {
			t.Skip(err)
		}
		must.NoError(t, err)
		before := time.Now()
		wall, mono := ask()
		// The process reads its clock during the call, and truncates it to seconds.
		if off := wall.Sub(before) - d; off < -2*time.Second || off > time.Since(before)+time.Second {
			t.Errorf("shifted by %s its clock is %s off", d, off)
		}
		if went := mono - first; went < 0 || went > time.Since(began)+time.Second {
			t.Errorf("shifted by %s its monotonic clock advanced by %s in %s", d, went, time.Since(began))
		}
	}
	if err := wallclock.Shift(other.Process.Pid, 100*365*24*time.Hour); err == nil {
		t.Error("an out-of-range shift was accepted")
	}
	if err := wallclock.Shift(1<<30, 0); err == nil {
		t.Error("a nonexistent process was accepted")
	}
}
