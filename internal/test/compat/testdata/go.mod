// Go leaves a folder with a go.mod out of the module that importers download. These fixtures
// would be more than half of that download.
module fixtures
