package inventory

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"math"
	"strconv"
)

var rowOptions = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true),
	json.WithUnmarshalers(json.JoinUnmarshalers(
		json.UnmarshalFunc(unmarshalInteger[uint32]), json.UnmarshalFunc(unmarshalInteger[int64]))))

var errNotInteger = errors.New("not an integer in the range of the field")

// UnmarshalRow decodes the body of a cache row. Clouddriver writes all numbers of a manifest as doubles, such as 1.0 or
// 1.0E7, so fields of the types uint32 and int64 accept a whole number in any notation. Names are case-sensitive.
func UnmarshalRow(body []byte, into any) error { return json.Unmarshal(body, into, rowOptions) }

func unmarshalInteger[T uint32 | int64](value []byte, into *T) error {
	if string(value) == "null" {
		return nil
	}
	number, err := strconv.ParseFloat(string(value), 64)
	if err != nil || math.Abs(number) >= math.MaxInt64 || float64(T(int64(number))) != number {
		return errNotInteger
	}
	*into = T(number)
	return nil
}

// activeCount is status.active, which is a number of pods in a Job and a list of Jobs in a CronJob.
type activeCount uint32

// UnmarshalJSON implements json.Unmarshaler.
func (c *activeCount) UnmarshalJSON(value []byte) error {
	if jsontext.Value(value).Kind() != '[' {
		return unmarshalInteger(value, (*uint32)(c))
	}
	var jobs []struct{}
	err := UnmarshalRow(value, &jobs)
	*c = activeCount(len(jobs))
	return err
}
