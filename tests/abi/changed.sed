# Edits the lines of a former release's C tests whose result has changed on purpose. Each is in CHANGELOG.md.
# Remove an edit when RELEASE in the Makefile has the new result.

# A request that expires before the server has read it is not taken, instead of in doubt.
/ms < PATIENCE_MS; ms \*= 2)$/,/EXPECT(GOSSIP_ERR_TIMEOUT, status);/{
    s/status == GOSSIP_ERR_NOT_TAKEN && ms < PATIENCE_MS/ms <= 2000/
    s/EXPECT(GOSSIP_ERR_TIMEOUT, status)/EXPECT(GOSSIP_ERR_NOT_TAKEN, status)/
}
