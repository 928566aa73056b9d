//go:build hashicorpmetrics

package metrics

import "github.com/hashicorp/go-metrics"

type Label = metrics.Label

var Count, Gauge = metrics.IncrCounterWithLabels, metrics.SetGaugeWithLabels
var Sample, MeasureSince = metrics.AddSampleWithLabels, metrics.MeasureSinceWithLabels
