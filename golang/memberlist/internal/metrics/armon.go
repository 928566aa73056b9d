//go:build !hashicorpmetrics

// Package metrics chooses between the two go-metrics by the build tag of their package compat. We cannot import that
// one, because the go-metrics of a program on memberlist 0.7 no longer has it.
package metrics

import "github.com/armon/go-metrics"

type Label = metrics.Label

var Count, Gauge = metrics.IncrCounterWithLabels, metrics.SetGaugeWithLabels
var Sample, MeasureSince = metrics.AddSampleWithLabels, metrics.MeasureSinceWithLabels
