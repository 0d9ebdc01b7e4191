package standintest

import "time"

// SetClock puts the clock that stamps messages ahead of the real time, or behind it if skew is
// negative. It lasts across restarts.
func (d *disk) SetClock(skew time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.skew = skew
}

// appendTime returns the time for a partition's next messages, in µs. From server 0.9 on, the times
// of a partition never go back.
func (d *disk) appendTime(p *partition) uint64 {
	now := uint64(time.Now().Add(d.skew).UnixMicro())
	if n := len(p.messages); d.options.Build.is09() && n > 0 && now < p.time(n-1) {
		return p.time(n-1) + 1
	}
	return now
}
