package cache

// WaitingCallers returns the number of calls that wait for a queued task.
func (w *Writer) WaitingCallers() int { return int(w.waitingCallers.Load()) }

// ForgetTables makes the writer check again which tables exist, as a new bridge does.
func (w *Writer) ForgetTables() {
	w.tables.reset()
	w.invalidateLayout()
}
