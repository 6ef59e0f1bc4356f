package link

// OversizedAnnotation marks a resource that an agent applied server-side, because its manifest was too large for
// kubectl's last-applied annotation. It lets the next apply of a smaller manifest remove the dropped fields.
const OversizedAnnotation = "fairlead.io/oversized"
