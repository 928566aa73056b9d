package bruit

// Config.LocalState and Config.MergeState. Each runs on a goroutine of its own without the member's lock, so it may
// take the program's locks and call the member. Close does not wait for these goroutines, for the same reason.

import (
	"context"
	"log/slog"
	"time"
)

const (
	// Any connection may turn out to be a sync, and each direct message is a connection. So a state serves this long.
	localStateLifetime = 100 * time.Millisecond
	// A connection may also be a probe, so it waits no longer than this, and then goes on with the last state.
	localStatePatience = 200 * time.Millisecond
	// More states than this do not wait for MergeState. A later sync brings those that are dropped.
	mergeBacklog = 128
)

// delegate has a nil channel for each function that the program has not set.
type delegate struct {
	refreshes chan refresh
	merges    chan merge
}

type refresh struct {
	isForced bool
	done     chan struct{}
}

// merge is a state, or only a mark that is closed when all states before it are merged.
type merge struct {
	RemoteState
	mark chan struct{}
}

func (m *Member) startDelegate(config *Config) {
	if config.LocalState != nil {
		m.delegate.refreshes = make(chan refresh)
		go m.serveLocalState(config.LocalState)
	}
	if config.MergeState != nil {
		m.delegate.merges = make(chan merge, mergeBacklog)
		go m.serveMerges(config.MergeState)
	}
}

func (m *Member) serveLocalState(localState func() []byte) {
	var askedAt time.Time
	for {
		select {
		case <-m.life.Done():
			return
		case request := <-m.delegate.refreshes:
			if request.isForced || time.Since(askedAt) >= localStateLifetime {
				askedAt = time.Now()
				if err := m.SetState(m.life, localState()); err != nil && m.life.Err() == nil {
					m.log.add(slog.LevelWarn, "Syncs carry an older state: "+err.Error(), "component", "delegate")
				}
			}
			close(request.done)
		}
	}
}

// refreshState returns when the engine has the program's state, or when the context or the member has ended.
func (m *Member) refreshState(ctx context.Context, isForced bool) {
	if m.delegate.refreshes != nil {
		request := refresh{isForced, make(chan struct{})}
		_ = sendAndAwait(ctx, m, m.delegate.refreshes, request, request.done) // the caller notices such an end itself
	}
}

func (m *Member) refreshStateForStream() {
	if m.delegate.refreshes != nil {
		ctx, cancel := context.WithTimeout(m.life, localStatePatience)
		defer cancel()
		m.refreshState(ctx, false)
	}
}

func (m *Member) takeRemoteState(state RemoteState) {
	if m.delegate.merges == nil {
		m.events.add(state)
		return
	}
	select {
	case m.delegate.merges <- merge{RemoteState: state}:
	default:
	}
}

func (m *Member) serveMerges(mergeState func(RemoteState)) {
	for {
		select {
		case <-m.life.Done():
			return
		case next := <-m.delegate.merges:
			if next.mark != nil {
				close(next.mark)
			} else {
				mergeState(next.RemoteState)
			}
		}
	}
}

// awaitMerges returns when the program has merged all states that have come so far.
func (m *Member) awaitMerges(ctx context.Context) error {
	if m.delegate.merges == nil {
		return nil
	}
	request := merge{mark: make(chan struct{})}
	return sendAndAwait(ctx, m, m.delegate.merges, request, request.mark)
}

func sendAndAwait[T any](ctx context.Context, m *Member, queue chan T, request T, done chan struct{}) error {
	for {
		select {
		case queue <- request:
			queue = nil
		case <-done:
			return nil
		case <-m.life.Done():
			return ErrClosed
		case <-ctx.Done():
			return interrupted(ctx, "the member has joined, but Config.MergeState has not returned")
		}
	}
}
