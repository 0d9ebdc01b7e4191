package standintest

// purge empties every partition and starts its offsets at 0 again. Nothing else of the topic
// changes, not even the creation times.
func (t *topic) purge() {
	for _, p := range t.partitions {
		lastRequest, foreign := p.lastRequest, p.foreign
		*p = *newPartition(p.created)
		p.lastRequest, p.foreign = lastRequest, foreign
	}
}

func (cat *catalog) purgeTopic(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID := body.identifier(), body.identifier()
	if body.failed != 0 {
		return body.failed, nil
	}
	_, t, status := cat.disk.find(streamID, topicID)
	if status == 0 {
		cat.disk.purge(t)
	}
	return status, nil
}

func (cat *catalog) purgeStream(_ *conn, body *reader) (uint32, []byte) {
	at := body.identifier()
	if body.failed != 0 {
		return body.failed, nil
	}
	st := cat.disk.stream(at)
	if st == nil {
		return errStreamNotFound, nil
	}
	for _, t := range st.topics.all() {
		cat.disk.purge(t)
	}
	return 0, nil
}
