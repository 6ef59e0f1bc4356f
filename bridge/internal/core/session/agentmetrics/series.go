package agentmetrics

import (
	"encoding/binary"
	"math"

	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/internal/truncate"
)

// A counter or gauge has one value. These are the positions of a histogram's values.
const (
	sumIndex = iota
	countIndex
	firstBucketIndex
)

// seriesKey identifies a series.
type seriesKey struct {
	name                 string
	metricType           dto.MetricType
	labelsKey, boundsKey string
}

// descriptor describes a counter, a gauge or a whole histogram. It is immutable.
type descriptor struct {
	seriesKey
	help   string
	labels []*dto.LabelPair
	bounds []float64
}

func describe(family *dto.MetricFamily, metric *dto.Metric) descriptor {
	buckets := metric.GetHistogram().GetBucket()
	d := descriptor{
		seriesKey: seriesKey{family.GetName(), family.GetType(), labelsKey(metric.GetLabel()), boundsKey(buckets)},
		help:      truncate.Bytes(family.GetHelp(), maxHelpBytes),
		labels:    metric.GetLabel(),
	}
	for _, bucket := range buckets {
		d.bounds = append(d.bounds, bucket.GetUpperBound())
	}
	return d
}

// series is shared by all sessions that report it.
type series struct {
	descriptor
	summaryMode summaryMode

	// Store.mu guards the remaining fields.
	references int
	// increases holds, for each value of a counter or histogram, the sum of its increases between the reports of all
	// sessions. Unlike the sum of the values, it does not jump when an agent connects or leaves.
	increases []float64
}

// sample holds an agent's values for a series. It is immutable.
type sample struct {
	series *series
	values []float64
}

// seriesTable holds the series that at least one session reports.
type seriesTable map[seriesKey]*series

func (t seriesTable) getOrCreate(d descriptor, valueCount int) *series {
	if existing := t[d.seriesKey]; existing != nil {
		return existing
	}
	created := &series{descriptor: d, increases: make([]float64, valueCount)}
	created.summaryMode = created.chooseSummaryMode()
	t[d.seriesKey] = created
	return created
}

func (t seriesTable) release(s *series) {
	s.references--
	if s.references == 0 {
		delete(t, s.seriesKey)
	}
}

func boundsKey(buckets []*dto.Bucket) string {
	key := make([]byte, 0, 8*len(buckets))
	for _, bucket := range buckets {
		key = binary.BigEndian.AppendUint64(key, math.Float64bits(bucket.GetUpperBound()))
	}
	return string(key)
}

func valuesOf(metric *dto.Metric) []float64 {
	if counter := metric.GetCounter(); counter != nil {
		return []float64{counter.GetValue()}
	}
	if gauge := metric.GetGauge(); gauge != nil {
		return []float64{gauge.GetValue()}
	}

	histogram := metric.GetHistogram()
	values := make([]float64, firstBucketIndex+len(histogram.GetBucket()))
	values[sumIndex] = histogram.GetSampleSum()
	values[countIndex] = float64(histogram.GetSampleCount())
	for i, bucket := range histogram.GetBucket() {
		values[firstBucketIndex+i] = float64(bucket.GetCumulativeCount())
	}
	return values
}

// toMetric is the inverse of valuesOf.
func (s sample) toMetric(labels []*dto.LabelPair) *dto.Metric {
	if s.series.metricType == dto.MetricType_COUNTER {
		return &dto.Metric{Label: labels, Counter: &dto.Counter{Value: &s.values[0]}}
	}
	if s.series.metricType == dto.MetricType_GAUGE {
		return &dto.Metric{Label: labels, Gauge: &dto.Gauge{Value: &s.values[0]}}
	}

	buckets := make([]*dto.Bucket, len(s.series.bounds))
	for i := range buckets {
		count := uint64(s.values[firstBucketIndex+i])
		buckets[i] = &dto.Bucket{UpperBound: &s.series.bounds[i], CumulativeCount: &count}
	}
	count := uint64(s.values[countIndex])
	histogram := &dto.Histogram{SampleSum: &s.values[sumIndex], SampleCount: &count, Bucket: buckets}
	return &dto.Metric{Label: labels, Histogram: histogram}
}
