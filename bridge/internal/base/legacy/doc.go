// Package legacy derives reason codes from the messages of releases that had none: 0.3.0 and earlier. Those messages
// are in stored rows, and come from older agents and bridges during an upgrade. It also finds the object in
// the display text of a row that has no keys.
//
// It is the only package that interprets Fairlead's own messages. Callers apply it once, where the data enters the
// process, and an existing code always takes precedence. The phrases here are copies of released text, so they must
// not change when a current message is reworded.
package legacy
