package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
)

// LogFile is a file that the log goes to, and how it is rotated.
type LogFile struct {
	// Path "": there is none.
	Path string
	// Alone: the log goes nowhere else.
	Alone bool
	// MaxMB is the size at which a file is put aside, 0: 100; of those, Backups are kept, for MaxDays at most, 0:
	// without a limit.
	MaxMB, Backups, MaxDays int
	// LocalTime names files that were put aside by local time, not by UTC.
	LocalTime, Compress bool
}

// loggingDocument mirrors logging.
type loggingDocument struct {
	Level, Format, File string
	Fields              map[string]any
	MultiWrite          *bool `yaml:"multiWrite"`
	MaxSizeMb           *int  `yaml:"maxSizeMb"`
	MaxAgeDays          *int  `yaml:"maxAgeDays"`
	MaxBackups          *int  `yaml:"maxBackups"`
	LocalTime           *bool `yaml:"localTime"`
	Compress            bool
}

// levels are those of the Armory Scale Agent's logger.
var logLevels = map[string]slog.Level{
	"panic": slog.LevelError, "fatal": slog.LevelError, "error": slog.LevelError, "warn": slog.LevelWarn,
	"warning": slog.LevelWarn,
	"info":    slog.LevelInfo, "debug": slog.LevelDebug, "trace": slog.LevelDebug,
}

func (b *builder) buildLogging(d *loggingDocument) {
	level, source := d.Level, "logging.level"
	if l := b.getenv("LOG_LEVEL"); l != "" {
		level, source = l, "LOG_LEVEL"
	}
	if level != "" {
		l, ok := logLevels[strings.ToLower(level)]
		if !ok {
			b.fail("%s: invalid value %q: must be error, warn, info or debug", source, level)
		}
		b.config.Logging.Level = l
	}
	b.buildLogFields(d.Fields)
	b.config.Logging.File = d.logFile()
	switch format := strings.ToLower(d.Format); format {
	case "":
	case "text", "json":
		b.config.Logging.Format = format
	default:
		b.fail("logging.format: invalid value %q: must be text or json", d.Format)
	}
}

// file has the defaults of the Armory Scale Agent, but for one: without multiWrite the log stays on standard error,
// too, where whoever collects it may look for it.
func (d *loggingDocument) logFile() LogFile {
	path := strings.TrimSpace(d.File)
	if path == "" || strings.EqualFold(path, "stdout") {
		return LogFile{}
	}
	return LogFile{
		Path:      path,
		Alone:     d.MultiWrite != nil && !*d.MultiWrite,
		MaxMB:     nonNegativeOr(d.MaxSizeMb, 1),
		MaxDays:   nonNegativeOr(d.MaxAgeDays, 10),
		Backups:   nonNegativeOr(d.MaxBackups, 10),
		LocalTime: d.LocalTime == nil || *d.LocalTime,
		Compress:  d.Compress,
	}
}

// orElse is a number that was given, unless it is negative.
func nonNegativeOr(value *int, fallback int) int {
	if value == nil || *value < 0 {
		return fallback
	}
	return *value
}

// fields are what logs bear in each line. Two of them are found out where they have no value.
func (b *builder) buildLogFields(in map[string]any) {
	for name, value := range in {
		text := strings.TrimSpace(fmt.Sprint(value))
		switch value.(type) {
		case string, bool, int, float64:
		case nil:
			text = b.detectLogField(name)
		default:
			b.fail("logging.fields.%s must be a string", name)
			continue
		}
		if text == "" {
			b.warn("logging.fields."+name, "ignored because it has no value")
			continue
		}
		if b.config.Logging.Fields == nil {
			b.config.Logging.Fields = map[string]string{}
		}
		b.config.Logging.Fields[name] = text
	}
}

// ownField is where the agent runs, as the Armory Scale Agent found it out: its namespace, and a name or the address of
// the cluster.
func (b *builder) detectLogField(name string) string {
	switch name {
	case "agentNamespace":
		return b.podNamespace()
	case "agentCluster":
		return cmp.Or(
			strings.TrimSpace(b.getenv("KUBERNETES_SERVICE_NAME")),
			strings.TrimSpace(b.getenv("KUBERNETES_SERVICE_HOST")),
		)
	default:
		return ""
	}
}
