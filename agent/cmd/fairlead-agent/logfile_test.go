package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
)

func TestLogWriter_WritesToConfiguredOutputs(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "logs", "agent.log")
	for _, c := range []struct {
		is           config.LogFile
		file, stderr string
	}{
		{config.LogFile{}, "", "one\n"},
		{config.LogFile{Path: file}, "one\n", "one\n"},
		{config.LogFile{Path: file, Alone: true}, "one\none\n", ""},
		// The path is not writable, as in a container with a read-only file system.
		{config.LogFile{Path: "/proc/none/agent.log", Alone: true}, "one\none\n",
			"cannot write to the log file; logging to standard error instead"},
	} {
		var stderr bytes.Buffer
		out := &logWriter{stderr: &stderr}
		out.configure(c.is)
		if n, err := fmt.Fprint(out, "one\n"); n != 4 || err != nil {
			t.Error(n, err)
		}
		content, _ := os.ReadFile(file)
		if string(content) != c.file || !strings.Contains(stderr.String(), c.stderr) ||
			c.stderr == "" && stderr.Len() > 0 {
			t.Errorf("%+v: %q in the file, %q on standard error", c.is, content, stderr.String())
		}
		out.configure(config.LogFile{})
	}
}

func TestLogWriter_WarnsOnceAndFallsBackToStderr(t *testing.T) {
	var stderr bytes.Buffer
	out := &logWriter{stderr: &stderr}
	out.configure(config.LogFile{Path: "/proc/none/agent.log", Alone: true})
	for i := range 3 {
		_, _ = fmt.Fprintln(out, "line", i)
	}
	if text := stderr.String(); strings.Count(text, "logging.file") != 1 || strings.Count(text, "line ") != 3 {
		t.Error(text)
	}
}

func TestLogWriter_RotatesFile(t *testing.T) {
	dir := t.TempDir()
	out := &logWriter{stderr: &bytes.Buffer{}}
	out.configure(config.LogFile{Path: filepath.Join(dir, "agent.log"), Alone: true, MaxMB: 1})
	line := strings.Repeat("x", 600<<10)
	for range 2 {
		_, _ = fmt.Fprintln(out, line)
	}
	out.configure(config.LogFile{})
	if files, err := filepath.Glob(filepath.Join(dir, "agent*.log")); err != nil || len(files) != 2 {
		t.Error(files, err)
	}
}
