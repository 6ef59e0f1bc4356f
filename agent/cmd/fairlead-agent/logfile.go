package main

import (
	"io"
	"log/slog"
	"sync"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// output is where the process's log goes: standard error, a file (logging.file), or both. What a file does not take
// goes to standard error, and one line there says why: an agent neither stops nor falls silent because of its log.
type logWriter struct {
	stderr io.Writer

	mu      sync.Mutex
	cfg     config.LogFile
	file    *lumberjack.Logger
	failing bool
}

// follow takes what a configuration says of the file.
func (w *logWriter) configure(cfg config.LogFile) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cfg == w.cfg {
		return
	}
	if w.file != nil {
		_ = w.file.Close() // what it has is written
	}
	w.cfg, w.file, w.failing = cfg, nil, false
	if cfg.Path != "" {
		w.file = &lumberjack.Logger{
			Filename:   cfg.Path,
			MaxSize:    cfg.MaxMB,
			MaxAge:     cfg.MaxDays,
			MaxBackups: cfg.Backups,
			LocalTime:  cfg.LocalTime,
			Compress:   cfg.Compress,
		}
	}
}

// Write implements io.Writer.
func (w *logWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.file == nil {
		return w.stderr.Write(line)
	}
	_, err := w.file.Write(line)
	if err != nil && !w.failing {
		slog.New(slog.NewTextHandler(w.stderr, nil)).Warn("cannot write to the log file; logging to standard error instead",
			"key", "logging.file", "error", err)
	}
	w.failing = err != nil
	if err == nil && w.cfg.Alone {
		return len(line), nil
	}
	return w.stderr.Write(line)
}
