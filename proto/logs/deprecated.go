package logs

import "log/slog"

// Legible calls EscapeControlCharacters.
//
// Deprecated: Use [EscapeControlCharacters].
func Legible(text string) string {
	return EscapeControlCharacters(text)
}

// Of calls ControlOf.
//
// Deprecated: Use [ControlOf].
func Of(log *slog.Logger) *Control {
	return ControlOf(log)
}
