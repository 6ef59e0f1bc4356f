package cache

const mebibyte = 1 << 20
