// Metrics under memberlist's names, which dashboards read.

package memberlist

import (
	"slices"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
	"github.com/hashicorp/memberlist/internal/metrics"
)

// labels have no spare capacity, because go-metrics appends to them in any goroutine.
func (m *Memberlist) labels() []metrics.Label { return slices.Clip(m.config.MetricLabels) }

func (m *Memberlist) count(more int, group, name string) {
	if more > 0 {
		metrics.Count([]string{"memberlist", group, name}, float32(more), m.labels())
	}
}

func (m *Memberlist) measure(took time.Duration, name string) {
	metrics.MeasureSince([]string{"memberlist", name}, time.Now().Add(-took), m.labels())
}

func (m *Memberlist) gauge(value int64, group, name string, more ...metrics.Label) {
	metrics.Gauge([]string{"memberlist", group, name}, float32(value), append(m.labels(), more...))
}

func (m *Memberlist) sample(value int64, group, name string) {
	metrics.Sample([]string{"memberlist", group, name}, float32(value), m.labels())
}

// reportCounts reports what the engine has counted since the last call.
func (m *Memberlist) reportCounts() (now engine.Counts) {
	var before engine.Counts
	m.turn(func() { before, now = m.reported, m.engine.Counts(); m.reported = now })
	m.count(int(now.Alive-before.Alive), "msg", "alive")
	m.count(int(now.Suspect-before.Suspect), "msg", "suspect")
	m.count(int(now.Dead-before.Dead), "msg", "dead")
	m.count(int(now.SlowProbes-before.SlowProbes), "degraded", "probe")
	m.count(int(now.SlowTimeouts-before.SlowTimeouts), "degraded", "timeout")
	m.gauge(now.Health, "health", "score")
	return now
}

func (m *Memberlist) reportQueue() { m.sample(m.reportCounts().Rumours, "queue", "broadcasts") }

func (m *Memberlist) reportSync(took time.Duration, endsOurs, hasTheirs bool) {
	counts, states := m.reportCounts(), [4]int64{}
	if endsOurs {
		m.measure(took, "pushPullNode")
	}
	if hasTheirs {
		m.sample(counts.RemoteState, "size", "remote")
	}
	m.gauge(counts.LocalState, "size", "local")
	m.view.RLock()
	for _, e := range m.view.known {
		states[e.State]++
	}
	m.view.RUnlock()
	for state, name := range []string{"alive", "suspect", "dead", "left"} {
		m.gauge(states[state], "node", "instances", metrics.Label{Name: "node_state", Value: name})
	}
}
