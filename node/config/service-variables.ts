/** Kubernetes sets these in every container, for each Service whose name begins with `concord`. */
export const SERVICE_VARIABLES = /^CONCORD_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP)(_.*)?)?)$/;
