export interface Login {
  readonly username?: string | undefined;
  readonly password?: string | undefined;
}

/** The `credentialsProvider` of node-redis. A streaming provider has `subscribe`, and rotates the login. */
export interface CredentialsProvider {
  credentials?(): Promise<Login>;
  subscribe?(listener: object): Promise<readonly [login: Login, subscription: { dispose(): void }]>;
}

/** Fetches the current login. Each session fetches it again, so there is no need to stay subscribed to updates. */
export async function loginOf(provider: CredentialsProvider): Promise<Login> {
  if (provider.subscribe === undefined) return toLogin(await provider.credentials?.());

  const [login, subscription] = await provider.subscribe({ onNext: () => undefined, onError: () => undefined });
  subscription.dispose();
  return toLogin(login);
}

/** Like node-redis, logs in if either a username or a password is set. */
function toLogin({ username, password }: Login = {}): Login {
  return username || password ? { username, password: password ?? '' } : { username: undefined, password: undefined };
}
