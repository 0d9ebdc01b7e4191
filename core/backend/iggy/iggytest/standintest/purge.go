package standintest

// purge empties every partition and starts its offsets at 0 again. Nothing else of the topic
// changes, not even the creation times.
func (t *topic) purge() {
	for _, p := range t.partitions {
		lastRequest := p.lastRequest
		*p = *newPartition(p.created)
		p.lastRequest = lastRequest
	}
}

func (cat *catalog) purgeTopic(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID := body.identifier(), body.identifier()
	if body.failed != 0 {
		return body.failed, nil
	}
	_, t, status := cat.disk.find(streamID, topicID)
	if status == 0 {
		t.purge()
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
		t.purge()
	}
	return 0, nil
}
