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

// series describes a counter, a gauge or a whole histogram. All sessions that report the series share it.
type series struct {
	seriesKey
	help   string
	labels []*dto.LabelPair
	bounds []float64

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

// acquire converts families to samples. Pass the result to release when it is no longer stored.
func (t seriesTable) acquire(families []*dto.MetricFamily) []sample {
	count := 0
	for _, family := range families {
		count += len(family.GetMetric())
	}

	samples := make([]sample, 0, count)
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			shared := t.getOrCreate(family, metric)
			shared.references++
			samples = append(samples, sample{shared, valuesOf(metric)})
		}
	}
	return samples
}

func (t seriesTable) getOrCreate(family *dto.MetricFamily, metric *dto.Metric) *series {
	buckets := metric.GetHistogram().GetBucket()
	key := seriesKey{family.GetName(), family.GetType(), labelsKey(metric.GetLabel()), boundsKey(buckets)}
	if existing := t[key]; existing != nil {
		return existing
	}

	created := &series{
		seriesKey: key,
		help:      truncate.Bytes(family.GetHelp(), maxHelpBytes),
		labels:    metric.GetLabel(),
		increases: make([]float64, len(valuesOf(metric))),
	}
	for _, bucket := range buckets {
		created.bounds = append(created.bounds, bucket.GetUpperBound())
	}
	t[key] = created
	return created
}

func (t seriesTable) release(samples []sample) {
	for _, s := range samples {
		s.series.references--
		if s.series.references == 0 {
			delete(t, s.series.seriesKey)
		}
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
