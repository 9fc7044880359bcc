package backendref

const UseCount = useCount
