// Runs jobs that may block, such as delegates and writes, away from the engine.

package memberlist

import (
	"math"
	"sync"
	"time"
)

// backlogMax limits the jobs that peers can cause, and whose loss does no more harm than that of a datagram.
const backlogMax = 1024

// worker runs its jobs in order. It has a goroutine only while it has jobs, so nobody needs to stop it.
type worker struct {
	lock     sync.Mutex
	jobs     []func() // the first one is running
	finished int
}

func (w *worker) add(job func()) { w.offer(math.MaxInt, job) }

// offer adds the job if fewer than limit are unfinished.
func (w *worker) offer(limit int, job func()) bool {
	w.lock.Lock()
	defer w.lock.Unlock()
	if len(w.jobs) >= limit {
		return false
	}
	if w.jobs = append(w.jobs, job); len(w.jobs) == 1 {
		go w.run(job)
	}
	return true
}

func (w *worker) run(job func()) {
	for job != nil {
		job()
		w.lock.Lock()
		job, w.jobs[0] = nil, nil
		if w.jobs = w.jobs[1:]; len(w.jobs) > 0 {
			job = w.jobs[0]
		}
		w.finished++
		w.lock.Unlock()
	}
}

func (w *worker) progress() (finished, unfinished int) {
	w.lock.Lock()
	defer w.lock.Unlock()
	return w.finished, len(w.jobs)
}

// flush waits for the present jobs. It gives up if none ends for a second, because the running job may be a delegate
// that has called us, or one that waits for our caller.
func (w *worker) flush() {
	done := make(chan struct{})
	w.add(func() { close(done) })
	for before := -1; ; {
		finished, _ := w.progress()
		if finished == before || await(done, nil, time.Second) {
			return
		}
		before = finished
	}
}

// await reports whether done came before abort and the timeout. A timeout of 0 or less never comes.
func await(done, abort <-chan struct{}, timeout time.Duration) bool {
	if timeout <= 0 {
		timeout = math.MaxInt64
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-abort:
	case <-timer.C:
	}
	return false
}
