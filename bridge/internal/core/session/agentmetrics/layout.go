package agentmetrics

import "slices"

// span is a range of a slice.
type span struct{ start, end int32 }

// spanFrom returns the range from start to the end of list.
func spanFrom[T any](list []T, start int) span { return span{int32(start), int32(len(list))} }

// field locates the values of a series in a report.
type field struct {
	series *series
	span
}

// layout describes a report without its values. It is immutable.
type layout struct {
	// fields is sorted by metric name. families holds the range of fields for each name.
	fields     []field
	families   []span
	valueCount int
	// rejectedCount is the number of families that were dropped.
	rejectedCount int
	// mapping is nil if the report could not be scanned. Such a layout is not shared.
	mapping *valueMapping
}

func (l *layout) familyName(family span) string { return l.fields[family.start].series.name }

// sharedLayout counts the sessions that use a layout.
type sharedLayout struct {
	layout     *layout
	references int
}

// layoutTable holds the layouts and series that at least one session reports, so the sessions bound its size.
type layoutTable struct {
	byKey  map[layoutKey]*sharedLayout
	series seriesTable
}

func newLayoutTable() layoutTable {
	return layoutTable{byKey: map[layoutKey]*sharedLayout{}, series: seriesTable{}}
}

// acquire returns the table's equivalent of l for one session. Pass the result to release when it is no longer stored.
func (t layoutTable) acquire(l *layout) *layout {
	stored := t.share(l)
	for _, f := range stored.fields {
		f.series.references++
	}
	return stored
}

func (t layoutTable) share(l *layout) *layout {
	if l.mapping == nil {
		return t.withSharedSeries(l)
	}
	shared := t.byKey[l.mapping.key]
	if shared == nil {
		shared = &sharedLayout{layout: t.withSharedSeries(l)}
		t.byKey[l.mapping.key] = shared
	}
	shared.references++
	return shared.layout
}

// withSharedSeries returns a copy of l that uses the table's series. A scrape may still read l, if the last session
// with that layout has just ended.
func (t layoutTable) withSharedSeries(l *layout) *layout {
	copied := *l
	copied.fields = slices.Clone(l.fields)
	for i, f := range l.fields {
		copied.fields[i].series = t.series.getOrCreate(f.series.descriptor, int(f.end-f.start))
	}
	return &copied
}

// release reverses acquire. It ignores nil.
func (t layoutTable) release(l *layout) {
	if l == nil {
		return
	}
	for _, f := range l.fields {
		t.series.release(f.series)
	}
	if l.mapping == nil {
		return
	}

	shared := t.byKey[l.mapping.key]
	shared.references--
	if shared.references == 0 {
		delete(t.byKey, l.mapping.key)
	}
}
