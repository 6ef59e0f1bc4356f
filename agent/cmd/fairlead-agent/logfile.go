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
type output struct {
	stderr io.Writer

	mu      sync.Mutex
	is      config.LogFile
	file    *lumberjack.Logger
	failing bool
}

// follow takes what a configuration says of the file.
func (o *output) follow(is config.LogFile) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if is == o.is {
		return
	}
	if o.file != nil {
		_ = o.file.Close() // what it has is written
	}
	o.is, o.file, o.failing = is, nil, false
	if is.Path != "" {
		o.file = &lumberjack.Logger{
			Filename:   is.Path,
			MaxSize:    is.MaxMB,
			MaxAge:     is.MaxDays,
			MaxBackups: is.Backups,
			LocalTime:  is.LocalTime,
			Compress:   is.Compress,
		}
	}
}

// Write implements io.Writer.
func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.file == nil {
		return o.stderr.Write(line)
	}
	_, err := o.file.Write(line)
	if err != nil && !o.failing {
		slog.New(slog.NewTextHandler(o.stderr, nil)).Warn("cannot write to the log file; logging to standard error instead",
			"key", "logging.file", "error", err)
	}
	o.failing = err != nil
	if err == nil && o.is.Alone {
		return len(line), nil
	}
	return o.stderr.Write(line)
}
