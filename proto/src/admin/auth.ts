/** Audience of ServiceAccount tokens for the admin API. The Kubernetes API server does not accept such tokens. */
export const ADMIN_AUDIENCE = "bulrush-admin";

/** Name of the chart's ServiceAccount and ClusterRole that may only read the admin API. */
export const ADMIN_SERVICE_ACCOUNT = "bulrush-viewer";

/** The sessionStorage key of the console's bearer token. `bulrushctl console` sets it to sign a tab in. */
export const CONSOLE_TOKEN_KEY = "bulrush-token";

/** Replaces the Authorization header, which the API server's Service proxy removes. */
export const TOKEN_HEADER = "x-bulrush-authorization";
