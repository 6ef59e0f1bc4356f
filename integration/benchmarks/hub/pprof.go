package hub

import (
	"bytes"
	"compress/gzip"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// These are field numbers in pprof's profile.proto.
const (
	profileSample, profileLocation, profileFunction, profileString = 2, 4, 5, 6

	sampleLocationID, sampleValue = 1, 2
	locationID, locationLine      = 1, 4
	lineFunctionID                = 1
	functionID, functionName      = 1, 2
)

// countSamples counts the samples of a profile that have one of the functions in their stack, and all samples.
func countSamples(compressed []byte, functions ...string) (matching, all uint64, err error) {
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return 0, 0, err
	}
	content, err := io.ReadAll(reader)
	if err != nil {
		return 0, 0, err
	}
	profile := wireMessage(content)

	isWantedName := map[uint64]bool{}
	for n, text := range profile.values(profileString) {
		isWantedName[uint64(n)] = slices.Contains(functions, string(text))
	}
	isWantedFunction := map[uint64]bool{}
	for _, function := range profile.values(profileFunction) {
		isWantedFunction[function.number(functionID)] = isWantedName[function.number(functionName)]
	}
	isWantedLocation := map[uint64]bool{}
	for _, location := range profile.values(profileLocation) {
		isWantedLocation[location.number(locationID)] = slices.ContainsFunc(location.values(locationLine),
			func(line wireMessage) bool { return isWantedFunction[line.number(lineFunctionID)] })
	}

	for _, sample := range profile.values(profileSample) {
		all += sample.number(sampleValue)
		if slices.ContainsFunc(sample.numbers(sampleLocationID), func(id uint64) bool { return isWantedLocation[id] }) {
			matching += sample.number(sampleValue)
		}
	}
	return matching, all, nil
}

// wireMessage is an encoded protobuf message.
type wireMessage []byte

// values returns the encoded values of a field, without their length prefixes.
func (m wireMessage) values(field protowire.Number) (values []wireMessage) {
	for {
		number, wireType, length := protowire.ConsumeField(m)
		if length < 0 {
			return values
		}
		value := m[protowire.SizeTag(number):length]
		if wireType == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if number == field {
			values = append(values, value)
		}
		m = m[length:]
	}
}

// numbers returns the values of a repeated integer field, which may be packed.
func (m wireMessage) numbers(field protowire.Number) (numbers []uint64) {
	packed := slices.Concat(m.values(field)...)
	for {
		number, length := protowire.ConsumeVarint(packed)
		if length < 0 {
			return numbers
		}
		numbers = append(numbers, number)
		packed = packed[length:]
	}
}

// number returns the first value of an integer field, or 0.
func (m wireMessage) number(field protowire.Number) uint64 { return append(m.numbers(field), 0)[0] }
